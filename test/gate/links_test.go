package gate

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	citedPage   = regexp.MustCompile(`\bdocs/[\w/-]+\.md(?:#[\w-]+)?`)
	heading     = regexp.MustCompile(`(?m)^#{1,6} +(.+?) *$`)
	fencedCode  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	punctuation = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// citingFiles are the extensions of the files whose comments, error messages and alerts name pages by their path from the root.
var citingFiles = []string{".go", ".js", ".mjs", ".ts", ".yaml", ".yml", ".sh", ".h", ".gd", ".cs", ".tf"}

func TestDocumentLinksResolve(t *testing.T) {
	anchorsOf := map[string][]string{} // by page
	hasAnchor := func(file, anchor string) bool {
		if anchorsOf[file] == nil {
			anchorsOf[file] = anchors(readFile(t, file))
		}
		return slices.Contains(anchorsOf[file], anchor)
	}
	check := func(from, file, anchor string) {
		if _, err := os.Stat(filepath.Join(root, file)); err != nil {
			t.Errorf("%s links to %s, which does not exist", from, file)
		} else if anchor != "" && path.Ext(file) == ".md" && !hasAnchor(file, anchor) {
			t.Errorf("%s links to %s#%s, which is no heading there", from, file, anchor)
		}
	}
	walkFiles(t, func(name string) {
		switch ext := path.Ext(name); {
		case ext == ".md":
			for _, found := range link.FindAllStringSubmatch(readFile(t, name), -1) {
				switch target, anchor, _ := strings.Cut(found[1], "#"); {
				case target == "":
					check(name, name, anchor)
				case !strings.Contains(target, "://") && !strings.HasPrefix(target, "mailto:"):
					check(name, path.Join(path.Dir(name), target), anchor)
				}
			}
		case slices.Contains(citingFiles, ext):
			for _, cited := range citedPage.FindAllString(readFile(t, name), -1) {
				file, anchor, _ := strings.Cut(cited, "#")
				check(name, file, anchor)
			}
		}
	})
}

func TestAnchorsFollowHeadings(t *testing.T) {
	page := "# A user's `--data-dir`\n\n```\n# a comment\n```\n\n## 3. Add [a node](x.md)\n\n## Again\n\n### Again\n"
	want := []string{"a-users---data-dir", "3-add-a-node", "again", "again-1"}
	if got := anchors(page); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// anchors returns the anchors that GitHub gives the headings of a Markdown page. A repeated heading gets a number.
func anchors(page string) []string {
	var all []string
	seen := map[string]int{}
	for _, found := range heading.FindAllStringSubmatch(fencedCode.ReplaceAllString(page, ""), -1) {
		text := strings.ToLower(link.ReplaceAllString(found[1], ""))
		anchor := strings.ReplaceAll(punctuation.ReplaceAllString(text, ""), " ", "-")
		earlier := seen[anchor]
		seen[anchor]++
		if earlier > 0 {
			anchor += "-" + strconv.Itoa(earlier)
		}
		all = append(all, anchor)
	}
	return all
}
