//go:build e2e

package released

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// loadPackages returns the types of the packages in the given folders, by folder. It checks only declarations, because compiling
// a release takes many times as long.
func loadPackages(t *testing.T, dir string, folders []string) map[string]*types.Package {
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
	positions := token.NewFileSet()
	for p := range packages.Postorder(loaded) {
		p.Types = checkDeclarations(t, positions, p)
	}
	byFolder := map[string]*types.Package{}
	for _, p := range loaded {
		byFolder[strings.TrimPrefix(p.PkgPath, module+"/")] = p.Types
	}
	return byFolder
}

// checkDeclarations needs the types of the package's imports.
func checkDeclarations(t *testing.T, positions *token.FileSet, p *packages.Package) *types.Package {
	if p.PkgPath == "unsafe" {
		return types.Unsafe
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
		harness.Check(t, err)
		files = append(files, file)
	}
	config := types.Config{IgnoreFuncBodies: true, Importer: imports(p.Imports)}
	checked, err := config.Check(p.PkgPath, positions, files, nil)
	harness.Check(t, err)
	return checked
}

type imports map[string]*packages.Package

func (i imports) Import(path string) (*types.Package, error) { return i[path].Types, nil }
