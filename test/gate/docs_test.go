package gate

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestWalkthroughsNameExistingFunctions(t *testing.T) {
	const page = "docs/internals/walkthrough.md"
	step := regexp.MustCompile("\\]\\(\\.\\./\\.\\./(\\S+\\.go)\\) \\| `([^|]+)` \\|")
	text := readFile(t, page)
	for _, heading := range []string{"A room", "A message", "An HTTP request", "A failover"} {
		_, rest, _ := strings.Cut(text, "\n## "+heading+"\n")
		if section, _, _ := strings.Cut(rest, "\n## "); !step.MatchString(section) {
			t.Errorf("%s has no steps under %q", page, heading)
		}
	}
	steps := step.FindAllStringSubmatch(text, -1)
	if rows := strings.Count(text, "\n| ["); rows != len(steps) {
		t.Errorf("%s has %d steps, but %d of them name a Go file and its functions", page, rows, len(steps))
	}
	for _, s := range steps {
		source := readFile(t, s[1])
		for name := range strings.SplitSeq(s[2], "`, `") {
			if !regexp.MustCompile(`\nfunc (\(.*?\) )?` + regexp.QuoteMeta(name) + `[(\[]`).MatchString(source) {
				t.Errorf("%s: %s has no function %s", page, s[1], name)
			}
		}
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
