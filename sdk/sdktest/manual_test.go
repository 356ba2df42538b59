//go:build e2e

package sdktest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Proves rule developers.2.
func TestManualCatchesAJoinThatIsNotSafeToRepeat(t *testing.T) {
	page, err := os.ReadFile("README.md")
	testenv.Check(t, err)
	blocks := regexp.MustCompile("(?s)```(?:go|diff)\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	faulty := blocks[0][1]
	mended := faulty
	for _, diff := range blocks[1:] {
		mended = applyDiff(mended, diff[1])
	}

	output, err := goTest(t, faulty)
	if want := "(?s)the seats are \"ann, ann\".*\"ann\" in room \"table\":.*received `ann, ann`"; err == nil || !matches(want, output) {
		t.Errorf("the faulty example has ended with %v, and printed:\n%s", err, output)
	}
	output, err = goTest(t, mended)
	if err != nil || !strings.Contains(output, "--- PASS") || strings.Contains(output, "received") {
		t.Errorf("the mended example has ended with %v, and printed:\n%s", err, output)
	}
}

func applyDiff(text, diff string) string {
	var before, after string
	for line := range strings.Lines(diff) {
		if line[0] != '+' {
			before += line[1:]
		}
		if line[0] != '-' {
			after += line[1:]
		}
	}
	return strings.Replace(text, before, after, 1)
}

func goTest(t *testing.T, source string) (output string, err error) {
	file := filepath.Join(t.TempDir(), "table_test.go")
	testenv.Check(t, os.WriteFile(file, []byte(source), 0o600))
	out, err := exec.CommandContext(t.Context(), "go", "test", "-v", "-count=1", file).CombinedOutput()
	return string(out), err
}
