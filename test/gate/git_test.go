package gate

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// In a workflow's container, the clone belongs to another user, and git refuses it without safe.directory.
func TestCheckOutReadsTheCloneOfAnotherUser(t *testing.T) {
	t.Setenv("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1")
	t.Setenv("GIT_CONFIG_COUNT", "0")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	if exec.Command("git", "rev-parse", "HEAD").Run() == nil {
		t.Fatal("git does not take the clone for another user's")
	}
	_, err := os.Stat(filepath.Join(testenv.CheckOut(t, "HEAD"), "VERSION"))
	testenv.Check(t, err)
}

func TestEveryCallOfGitNamesASafeDirectory(t *testing.T) {
	call := regexp.MustCompile(`Command\w*\(.*"git"|\bgit (-[cC] |(archive|clone|describe|fetch|log|rev-parse|show) )`)
	comment := regexp.MustCompile(`^\s*(//|#)`)
	walkFiles(t, func(file string) {
		if !strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, ".sh") || file == "test/gate/git_test.go" {
			return
		}
		for line := range strings.Lines(readFile(t, file)) {
			if strings.Contains(line, "git") && call.MatchString(line) && !comment.MatchString(line) && !strings.Contains(line, "safe.directory") {
				t.Errorf("%s runs git without safe.directory; use testenv.CheckOut: %s", file, strings.TrimSpace(line))
			}
		}
	})
}
