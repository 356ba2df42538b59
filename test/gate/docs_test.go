package gate

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestWalkthroughsNameExistingFunctions(t *testing.T) {
	step := regexp.MustCompile("\\]\\(\\.\\./\\.\\./(\\S+\\.go)\\) \\| `([^|]+)` \\|")
	for _, subject := range []string{"message", "room", "request", "failover"} {
		page := "docs/internals/life-of-a-" + subject + ".md"
		steps := step.FindAllStringSubmatch(readFile(t, page), -1)
		if len(steps) == 0 {
			t.Errorf("%s has no steps", page)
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
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
