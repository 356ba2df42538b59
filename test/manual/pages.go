// Package manual reads the pages in docs for the tests that compare them with the code, and checks their Go programs. It starts no
// nodes or goroutines.
package manual

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
)

// Page is a Markdown file.
type Page struct {
	Name string // the path from the repository's root
	Text string
}

// Line returns the number of the line that has the byte at offset.
func (p Page) Line(offset int) int { return 1 + strings.Count(p.Text[:offset], "\n") }

// Pages returns the README and all pages in docs of the repository at root.
func Pages(t testing.TB, root string) []Page {
	t.Helper()
	repository := os.DirFS(root)
	var pages []Page
	add := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		text, err := fs.ReadFile(repository, name)
		pages = append(pages, Page{name, string(text)})
		return err
	}
	for _, start := range []string{"README.md", "docs"} {
		if err := fs.WalkDir(repository, start, add); err != nil {
			t.Fatal(err)
		}
	}
	return pages
}
