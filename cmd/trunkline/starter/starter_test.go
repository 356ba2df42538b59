package starter

import (
	"io/fs"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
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

func TestTemplatesHaveTheSameScripts(t *testing.T) {
	for _, template := range Templates {
		text, _ := fs.ReadFile(folder(string(template)), manifestFile)
		m, err := parseManifest(text)
		testenv.Check(t, err)
		if !maps.EqualFunc(m.Scripts, templateScripts(), func(a any, b string) bool { return a == b }) || !m.isVendored("cli") {
			t.Errorf("%s has %s", template, text)
		}
	}
}

func TestExistingWorkflowsSurvive(t *testing.T) {
	p := directory{t, t.TempDir()}
	p.write(workflowFile, "mine")
	p.write(".gitignore/file", "") // makes the last step fail
	before := p.snapshot()
	if err := Write(p.dir, FourInARow, Vendored, Origin{}); err == nil || !maps.Equal(before, p.snapshot()) {
		t.Errorf("got %v, and the files %v", err, p.snapshot())
	}

	p.run("rm -r .gitignore")
	if err := Write(p.dir, FourInARow, Vendored, Origin{}); err != nil || p.read(workflowFile) != "mine" {
		t.Errorf("got %v, and the workflow %q", err, p.read(workflowFile))
	}
}
