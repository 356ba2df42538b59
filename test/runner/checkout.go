package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// checkout is the state of the working tree.
type checkout struct {
	commit  string
	changes string // as listed by `git status`
}

// readCheckout passes untracked, which is "normal" or "no", to git's --untracked-files.
func readCheckout(untracked string) (c checkout, err error) {
	if c.commit, err = git("rev-parse", "HEAD"); err != nil {
		return c, err
	}
	c.changes, err = git("status", "--porcelain", "--untracked-files="+untracked)
	return c, err
}

func git(args ...string) (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	cmd := exec.Command("git", append([]string{"-c", "safe.directory=" + dir, "--no-optional-locks"}, args...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return strings.TrimRight(string(out), "\n"), nil
}
