//go:build e2e

package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestRollbackToAReleaseCanBeRepeated(t *testing.T) {
	fra, iad := newReleaseHost(t, "fra"), newReleaseHost(t, "iad")
	deployCommits(t, "abcd", fra, iad)

	broken := filepath.Join(iad.root, "broken")
	testenv.Check(t, os.WriteFile(broken, nil, 0o600))
	if err := releasesOn(t, fra, iad).rollBack("bbbb"); err == nil {
		t.Fatal("a release that does not start became live")
	}
	requireCommits(t, "abcD", fra, iad)
	testenv.Check(t, os.Remove(broken))

	testenv.Check(t, releasesOn(t, fra).rollBack("bbbb")) // iad is down
	requireCommits(t, "aB(c)(d)", fra)

	if err := releasesOn(t, iad, fra).rollBack("eeee"); err == nil {
		t.Fatal("an unknown release was found")
	}
	requireCommits(t, "abcD", iad)
	for range 2 {
		testenv.Check(t, releasesOn(t, iad, fra).rollBack("bbbb"))
		requireCommits(t, "aB(c)(d)", fra, iad)
	}
	testenv.Check(t, releasesOn(t, fra, iad).rollBack(""))
	requireCommits(t, "A(b)(c)(d)", fra, iad)
}

func TestRollbackSkipsARevertedRelease(t *testing.T) {
	fra, iad := newReleaseHost(t, "fra"), newReleaseHost(t, "iad")
	deployCommits(t, "ab", fra, iad)
	testenv.Check(t, releasesOn(t, fra).rollBack("")) // iad is down
	deployCommits(t, "c", fra)
	testenv.Check(t, releasesOn(t, fra, iad).rollBack(""))
	requireCommits(t, "A(b)(c)", fra, iad)
}

func TestRevertedReleasesDisplaceNoGoodOnes(t *testing.T) {
	fra := newReleaseHost(t, "fra")
	deployCommits(t, "12", fra)
	for _, letter := range strings.Split("abcde", "") {
		deployCommits(t, letter, fra)
		testenv.Check(t, releasesOn(t, fra).rollBack(""))
	}
	deployCommits(t, "f", fra)
	requireCommits(t, "12(b)(c)(d)(e)F", fra)
	deployCommits(t, "3456", fra)
	requireCommits(t, "f3456", fra)
}

func TestRollbackCopiesItsReleaseToAHostThatLacksIt(t *testing.T) {
	fra, iad := newReleaseHost(t, "fra"), newReleaseHost(t, "iad")
	deployCommits(t, "ab", fra, iad)
	testenv.Check(t, iad.call("remove_release", iad.releases[0].name))
	testenv.Check(t, releasesOn(t, fra, iad).rollBack("aaaa"))
	requireCommits(t, "A(b)", fra, iad)
}

func TestOriginReachesNewHostsAndBackupsButNotPlayers(t *testing.T) {
	fra, iad, blank := newReleaseHost(t, "fra"), newReleaseHost(t, "iad"), newReleaseHost(t, "blank")
	deployCommits(t, "abc", fra)
	originOf := func(i int) string { return filepath.Join(fra.root, "releases", fra.releases[i].name, originFile) }
	testenv.Check(t, os.Remove(originOf(0))) // as from 0.7.0
	testenv.Check(t, os.WriteFile(originOf(1), []byte("{"), 0o600))
	testenv.Check(t, releasesOn(t, fra, iad).catchUp())
	requireCommits(t, "??C", fra, iad)
	if served, err := os.ReadDir(filepath.Join(iad.root, "page")); err != nil || len(served) != 2 { // index.html and its compressed copy
		t.Errorf("the page has %v, %v", served, err)
	}

	backup := t.TempDir()
	testenv.Check(t, os.CopyFS(iad.root, fstest.MapFS{"etc/game.env": {}, "etc/trunkline/trunkline.yaml": {}}))
	testenv.Check(t, iad.call("save_deployment", backup, saved(t, "key")))
	archive, err := os.ReadFile(filepath.Join(backup, "release.tgz"))
	testenv.Check(t, err)
	r := releasesOn(t, blank)
	testenv.Check(t, r.release(build{archive: archive, digest: "digest"}, map[*host]envFile{blank.host: blank.env}))
	requireCommits(t, "C", blank)
}
