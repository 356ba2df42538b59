//go:build e2e

package released

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// typeLoader checks only declarations, because compiling a release takes many times as long. It checks a dependency that several
// releases share only once.
type typeLoader struct {
	positions *token.FileSet
	checked   map[string]*types.Package // by the package's folder and the identities of its imports
}

func newTypeLoader() typeLoader { return typeLoader{token.NewFileSet(), map[string]*types.Package{}} }

// load returns the types of the packages in the given folders, by folder.
func (l typeLoader) load(t *testing.T, dir string, folders []string) map[string]*types.Package {
	t.Helper()
	var patterns []string
	for _, folder := range folders {
		patterns = append(patterns, "./"+folder)
	}
	const files = packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedDeps
	loaded, err := packages.Load(&packages.Config{Mode: files, Dir: dir, Env: append(os.Environ(), "CGO_ENABLED=0")}, patterns...)
	harness.Check(t, err)
	if packages.PrintErrors(loaded) > 0 {
		t.Fatalf("cannot load %v in %s", folders, dir)
	}
	for p := range packages.Postorder(loaded) {
		key := p.Dir
		for _, path := range slices.Sorted(maps.Keys(p.Imports)) {
			key += fmt.Sprintf(" %p", p.Imports[path].Types)
		}
		if l.checked[key] == nil {
			l.checked[key] = l.check(t, p)
		}
		p.Types = l.checked[key]
	}
	byFolder := map[string]*types.Package{}
	for _, p := range loaded {
		byFolder[strings.TrimPrefix(p.PkgPath, module+"/")] = p.Types
	}
	return byFolder
}

// check needs the types of the package's imports.
func (l typeLoader) check(t *testing.T, p *packages.Package) *types.Package {
	if p.PkgPath == "unsafe" {
		return types.Unsafe
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(l.positions, name, nil, parser.SkipObjectResolution)
		harness.Check(t, err)
		files = append(files, file)
	}
	config := types.Config{IgnoreFuncBodies: true, Importer: imports(p.Imports)}
	checked, err := config.Check(p.PkgPath, l.positions, files, nil)
	harness.Check(t, err)
	return checked
}

type imports map[string]*packages.Package

func (i imports) Import(path string) (*types.Package, error) { return i[path].Types, nil }
