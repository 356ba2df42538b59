package starter

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestTemplatesHaveNoPlumbing(t *testing.T) {
	plumbing := regexp.MustCompile(`[0-9a-f]{64}|\bplain:|\bbackend\.close\(`)
	err := fs.WalkDir(embedded, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := embedded.ReadFile(name)
		if found := plumbing.Find(text); found != nil {
			t.Errorf("%s has %s; leave that to `serve` and `locate` of @trunkline/rooms", name, found)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// An excerpt begins with a comment that names its file, and may be indented less than the file.
func TestTutorialQuotesTheTemplate(t *testing.T) {
	tutorial, err := os.ReadFile("../../../docs/build/tutorial.md")
	if err != nil {
		t.Fatal(err)
	}
	indentation := regexp.MustCompile(`(?m)^ +`)
	excerpts := regexp.MustCompile("(?s)```tsx?\n(?:// (\\S+)\n)?(.*?)```").FindAllStringSubmatch(string(tutorial), -1)
	for _, excerpt := range excerpts {
		file, err := embedded.ReadFile("templates/four-in-a-row/" + excerpt[1])
		if err != nil || !strings.Contains(indentation.ReplaceAllString(string(file), ""), indentation.ReplaceAllString(excerpt[2], "")) {
			t.Errorf("the template's file %q does not have this excerpt:\n%s", excerpt[1], excerpt[2])
		}
	}
	if len(excerpts) == 0 {
		t.Error("the tutorial has no excerpts")
	}
}
