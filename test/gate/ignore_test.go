package gate

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The test uses an empty repository, so it works without a clone and sees only the rules in .gitignore.
func TestGitIgnoresKeysAndDataFolders(t *testing.T) {
	rules, err := filepath.Abs(filepath.Join(root, ".gitignore"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	git := func(args ...string) error {
		cmd := exec.CommandContext(t.Context(), "git", args...)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH")}
		return cmd.Run()
	}
	if err := git("init"); err != nil {
		t.Fatalf("git init: %v", err)
	}
	for name, want := range map[string]bool{
		"cluster.key": true, "deploy/cluster.key": true, "data/file": true, "data1/file": true, "cluster/datadir.go": false,
	} {
		if err := git("-c", "core.excludesFile="+rules, "check-ignore", name); (err == nil) != want {
			t.Errorf("git ignores %s: %v, want %v (%v)", name, !want, want, err)
		}
	}
}
