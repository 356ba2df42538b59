package deploy

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestReleaseIsFoundByItsNameOrCommit(t *testing.T) {
	kept := history{
		{Name: "20270105-000000", Pending: true, Origin: Origin{Commit: "eeee5555"}},
		{Name: "20270104-000000", Live: true, Origin: Origin{Commit: "abcd1111", Dirty: true}},
		{Name: "20270103-000000", Origin: Origin{Commit: "abcd1111"}},
		{Name: "20270102-000000", Origin: Origin{Commit: "abcd2222", Subject: "Fix\nit", Author: "Ann"}},
		{Name: "20270101-000000"},
	}
	for wanted, name := range map[string]string{
		"20270101-000000": "20270101-000000", "abcd2": "20270102-000000", "ABCD2222": "20270102-000000", "abcd111-dirty": "20270104-000000",
	} {
		if got, err := kept.find(wanted); err != nil || got.Name != name {
			t.Errorf("%s: got %v, %v", wanted, got, err)
		}
	}

	const sameCommit = "\n  20270104-000000, commit abcd111-dirty (live)\n  20270103-000000, commit abcd111"
	const all = "these:" + sameCommit + "\n  20270102-000000, commit abcd222 \"Fix\\nit\", deployed by Ann\n  20270101-000000"
	for wanted, list := range map[string]string{
		"abcd1": "name:" + sameCommit, "abc": all, "20270101": all, "20270105-000000": all, "eeee": all, "../20270101-000000": all,
	} {
		if _, err := kept.find(wanted); err == nil || !strings.HasSuffix(err.Error(), list) {
			t.Errorf("%s: got %v", wanted, err)
		}
	}
}

// releaseHost is a local Bash that keeps releases in a temporary directory. It has no node, and its backends only pretend to start.
type releaseHost struct {
	*host
	root string
}

func newReleaseHost(t *testing.T, name string) releaseHost {
	root := t.TempDir()
	testenv.Check(t, os.Mkdir(filepath.Join(root, "releases"), 0o700))
	return releaseHost{localHost(t, name, `root=`+root+`; releases=$root/releases backups=$root/backups
		eval "$(declare -f | sed "s|/opt/game|$root|g; s|/etc/|$root/etc/|g; s/^write_file /write_local_file /")"
		write_file() { write_local_file "${@/#\/opt\/game/$root}"; }
		rm() { command rm "${@/#\/opt\/game/$root}"; }
		adopt_variables() { :; }; sync() { :; }; has_space() { :; }; trunkline() { echo {}; }
		start_backend() { test -d "$releases/$1" -a ! -e "$root/broken"; }
		inspect() {
			fact variables echo A=1; fact page readlink $root/page; fact serial cat $root/serial
			fact rollback cat $root/rollback; fact releases list_releases
		}
		systemctl() { [ "$1" != is-active ] || echo inactive; }`), root}
}

// releasesOn inspects the hosts, as each command does first.
func releasesOn(t *testing.T, hosts ...releaseHost) *releases {
	f := fleetOf()
	for _, h := range hosts {
		f.hosts = append(f.hosts, h.host)
	}
	testenv.Check(t, f.inspect())
	return newReleases(f, Config{Force: true})
}

// deployCommits makes a release for each letter. Its commit repeats that letter.
func deployCommits(t *testing.T, letters string, hosts ...releaseHost) {
	for _, letter := range strings.Split(letters, "") {
		r, env := releasesOn(t, hosts...), map[*host]envFile{}
		for _, h := range r.hosts {
			env[h] = h.env
		}
		testenv.Check(t, r.catchUp())
		testenv.Check(t, r.release(buildOf(t, letter, Origin{Commit: strings.Repeat(letter, 40)}), env))
	}
}

// requireCommits takes the letters of each host's own releases, oldest first, with the live one in upper case, reverted ones in
// parentheses, and "?" for no origin.
func requireCommits(t *testing.T, want string, hosts ...releaseHost) {
	t.Helper()
	for _, h := range hosts {
		kept, err := releasesOn(t, h).history()
		testenv.Check(t, err)
		var got string
		for _, k := range slices.Backward(kept) {
			letter := (k.Commit + "?")[:1]
			if k.Live {
				letter = strings.ToUpper(letter)
			}
			if k.Reverted {
				letter = "(" + letter + ")"
			}
			got += letter
		}
		if got != want {
			t.Fatalf("%s has the releases %s, want %s", h, got, want)
		}
	}
}

// A release with uncommitted changes cannot be built again.
func TestRollbackCanBeUndone(t *testing.T) {
	fra, iad := newReleaseHost(t, "fra"), newReleaseHost(t, "iad")
	deployCommits(t, "ab", fra, iad)
	testenv.Check(t, releasesOn(t, fra, iad).rollBack(""))
	testenv.Check(t, releasesOn(t, fra).rollBack("bbbb")) // iad is down
	requireCommits(t, "aB", fra)
	deployCommits(t, "c", fra)
	testenv.Check(t, releasesOn(t, fra, iad).catchUp())
	requireCommits(t, "abC", fra, iad)
}

// People deploy a change, commit it, and deploy again. The second deploy has the same build.
func TestCommitOfAnUnchangedDeployCanBeRolledBackTo(t *testing.T) {
	fra := newReleaseHost(t, "fra")
	for _, origin := range []Origin{{Commit: strings.Repeat("a", 40), Dirty: true}, {Commit: strings.Repeat("b", 40)}} {
		r := releasesOn(t, fra)
		testenv.Check(t, r.release(buildOf(t, "b", origin), map[*host]envFile{fra.host: fra.env}))
	}
	deployCommits(t, "c", fra)
	testenv.Check(t, releasesOn(t, fra).rollBack("bbbb"))
}
