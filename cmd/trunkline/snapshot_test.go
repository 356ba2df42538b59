package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestRestoreAndRecoverByRootLeaveTheFilesToTheirOwner(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	const user = 54321
	f, first := formats.Unpack(t, "2b01da55"), formats.Unpack(t, "06d001e9")
	restore := []string{"snapshot", "restore", f.Path("table.snap"), "--key-file", f.Path("cluster.key"), "--node-id", "n1"}
	for _, c := range []struct {
		dir     string
		command []string
	}{
		{t.TempDir(), restore},
		{f.Path("data"), restore},
		{f.Path("data"), []string{"recover"}},
		{first.Path("data"), []string{"recover"}}, // migrates the directory
	} {
		testenv.Check(t, filepath.WalkDir(c.dir, func(path string, _ fs.DirEntry, _ error) error { return os.Chown(path, user, user) }))
		other := filepath.Join(c.dir, "notes")
		testenv.Check(t, os.WriteFile(other, nil, 0o600))
		testenv.Check(t, os.Chown(other, 0, 0))

		term := newTestCLI("")
		if status := runCLI(t, term, append(c.command, "--data-dir", c.dir, "--yes")...); status != exitOK {
			t.Fatalf("%q: status %d: %s", c.command, status, term.err.String())
		}
		testenv.Check(t, filepath.Walk(c.dir, func(path string, info fs.FileInfo, err error) error {
			if owner, _, _ := osfile.Owner(info); (owner == user) == (path == other) {
				t.Errorf("after %s, %s belongs to user %d", c.command[0], path, owner)
			}
			return err
		}))
	}
}

func TestRestoreListsTheSecretsUnlessItKnowsTheCurrentOnes(t *testing.T) {
	t.Parallel()
	dir, snapshot := stoppedNodeWithSnapshot(t)
	restore := []string{"snapshot", "restore", snapshot, "--old-key-file", filepath.Join(dir, "node", "cluster.key"), "--data-dir"}
	for _, c := range []struct {
		args  []string
		warns bool
	}{
		{[]string{t.TempDir()}, true}, // in the prompt
		{[]string{t.TempDir(), "--yes"}, true},
		{[]string{t.TempDir(), "--yes", "--previous-data-dir", dir}, false},
		{[]string{dir, "--yes"}, false},
	} {
		term := newTestCLI("")
		runCLI(t, term, append(restore, c.args...)...)
		if got := term.err.String(); strings.Contains(got, "These secrets are then valid") != c.warns || !c.warns && got != "" {
			t.Errorf("%q: %s", c.args, got)
		}
	}
}
