//go:build e2e

package deploy

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestDeployStopsIfItWouldRevertTheLiveCommit(t *testing.T) {
	const (
		clone   = `git -c safe.directory="$top/remote" clone -q "$remote" "$top/bob"; cd "$top/bob"; `
		feature = "git checkout -qb feature; commit d; commit d; git push -q origin HEAD:refs/pull/1/head"
		squash  = "git checkout -q main; commit e; git merge -q --squash feature; git commit -qm Squash; git push -q origin main; "
		lacks   = "lacks the commit of the live release"
	)
	// Ann runs the first script and deploys. The second one starts in her clone too, and makes Bob's.
	for _, c := range []struct{ name, ann, bob, want string }{
		{"same commit", "", clone, ""},
		{"later commit", "", clone + "commit d", ""},
		{"older commit", "", clone + "git reset -q --hard HEAD~", lacks},
		{"unpushed release", "commit d", clone + "commit e", lacks},
		{"unmerged branch", feature, clone, lacks},
		{"dirty release", "touch d", clone, ""},
		{"older than a dirty release", "touch d", clone + "git checkout -q HEAD~", lacks},
		{"rebased", feature, "git checkout -q main; commit e; git rebase -q main feature; git push -q origin HEAD:main; " + clone, ""},
		{"squashed", feature, squash + clone, ""},
		{"shallow", "", "commit d; commit d; git push -q origin main; checkout", ""},
		{"shallow and squashed", feature, squash + "checkout", ""},
		{"shallow and behind", "commit d", "checkout", lacks},
		{"shallow without a remote", "", `commit d; git push -q origin main; checkout; rm -rf "$top/remote"`, "cannot tell"},
		{"no repository", "", "mkdir ../bob", ""},
		{"release without a commit", "rm -rf .git", clone, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newTeam(t)
			m.run("cd ann; " + c.ann)
			testenv.Check(t, m.deploy("ann", "first", Config{}))
			m.run("cd ann; " + c.bob)

			err := m.deploy("bob", "second", Config{})
			if !strings.Contains(fmt.Sprint(err), cmp.Or(c.want, "<nil>")) {
				t.Fatalf("got %v, want %q", err, c.want)
			}
			if err != nil {
				testenv.Check(t, m.deploy("bob", "second", Config{SkipCommitCheck: true}))
			}
		})
	}
}
