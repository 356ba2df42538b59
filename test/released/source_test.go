package released

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/base/oldjson"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// source holds the Go files of a tree without its tests, by path.
type source map[string]*ast.File

func parseSource(t *testing.T, dir string) source {
	t.Helper()
	s := source{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.IsDir() && name != "." && (name == "test" || entry.Name() == "node_modules" || entry.Name()[0] == '.'):
			return fs.SkipDir
		case strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go"):
			s[name], err = parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// inspect calls f for each node in the files whose path matches the pattern.
func (s source) inspect(pattern string, f func(file string, n ast.Node)) {
	matches := regexp.MustCompile(pattern).MatchString
	for name, file := range s {
		if matches(name) {
			for n := range ast.Preorder(file) {
				f(name, n)
			}
		}
	}
}

// stringOf returns the value of a string literal, and "" for any other node.
func stringOf(n ast.Node) (text string) {
	if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ = strconv.Unquote(literal.Value) // the parser has checked it
	}
	return text
}

// publicJSON matches the files whose JSON users read or write.
const publicJSON = `^((admin|auth|edge/api|sdk|server/webhook|wire/hathora|cmd/trunkline(/demo|/drill)?)/[^/]+|cluster/offline\.go|server/deprecated\.go)$`

// fields returns the JSON fields. The subject is the folder, and the type or function that declares the field.
func (s source) fields() offer {
	o := offer{}
	s.inspect(publicJSON, func(file string, n ast.Node) {
		var owner string
		switch n := n.(type) {
		case *ast.TypeSpec:
			owner = n.Name.Name
		case *ast.FuncDecl:
			owner = n.Name.Name
		default:
			return
		}
		for inner := range ast.Preorder(n) {
			if field, ok := inner.(*ast.Field); ok && field.Tag != nil {
				if name, _, _ := strings.Cut(reflect.StructTag(stringOf(field.Tag)).Get("json"), ","); name != "" && name != "-" {
					o.add("field", path.Dir(file)+" "+owner, name)
				}
			}
		}
	})
	return o
}

// Proves rule 29.1.
func TestJSONFieldsRemain(t *testing.T) {
	today := parseSource(t, root).fields()
	owners, names := map[string]bool{}, map[string]bool{}
	for i := range today {
		owners[i.subject], names[i.name] = true, true
	}
	// These names are added to the encoded text. TestResponsesRemain checks where.
	added := slices.Concat(slices.Collect(maps.Values(oldjson.Common)), slices.Collect(maps.Values(oldjson.Member)))
	report(t, missing(t, func(i item) bool {
		return today[i] || slices.Contains(added, i.name) || !owners[i.subject] && names[i.name] // the owner may have a new name
	}, "field"))
}

// parameters returns the names that HTTP handlers look up in a query. Unlike headers, they begin in lower case.
func (s source) parameters() offer {
	o := offer{}
	s.inspect(`^(admin|server|server/adminapi|server/dev|edge/api)/[^/]+$`, func(_ string, n ast.Node) {
		if call, ok := n.(*ast.CallExpr); ok && len(call.Args) == 1 {
			method, _ := call.Fun.(*ast.SelectorExpr)
			if name := stringOf(call.Args[0]); method != nil && (method.Sel.Name == "Get" || method.Sel.Name == "Has") && name >= "a" {
				o.add("parameter", "", name)
			}
		}
	})
	return o
}

func TestQueryParametersRemain(t *testing.T) {
	today := parseSource(t, root).parameters()
	report(t, missing(t, func(i item) bool { return today[i] }, "parameter"))
}

// metrics returns the declared metrics.
func (s source) metrics() offer {
	o := offer{}
	s.inspect("^internal/(base/)?metrics/", func(_ string, n ast.Node) {
		if field, ok := n.(*ast.Field); ok && field.Tag != nil {
			if name, _, _ := strings.Cut(stringOf(field.Tag), ":"); name != "labels" {
				o.add("metric", "", name)
			}
		}
	})
	s.inspect(`^admin/usage\.go`, func(_ string, n ast.Node) { // the rows of admin.Metrics, from which more names follow
		if row, ok := n.(*ast.CompositeLit); ok && row.Type == nil && len(row.Elts) > 0 && stringOf(row.Elts[0]) != "" {
			o.add("metric", "usage", stringOf(row.Elts[0]))
		}
	})
	return o
}

const recordingRules = "deploy/alerts/trunkline.deprecated.rules.yml"

// recordedMetrics maps the name of each recording rule to the metric that it reads. Both lack the prefix.
func recordedMetrics(t *testing.T) map[string]string {
	rule := regexp.MustCompile(`(?m)^ +- record: trunkline_(\w+)\n +expr: .*\btrunkline_(\w+)`)
	recorded := map[string]string{}
	for _, m := range rule.FindAllStringSubmatch(readFile(t, root, recordingRules), -1) {
		recorded[m[1]] = m[2]
	}
	return recorded
}

// Proves rule 29.1.
func TestMetricsRemain(t *testing.T) {
	today, recorded := parseSource(t, root).metrics(), recordedMetrics(t)
	report(t, missing(t, func(i item) bool { return today[i] || today[item{"metric", "", recorded[i.name]}] }, "metric"))
}

// Proves rule 29.1.
func TestCloseCodesRemain(t *testing.T) {
	today := offer{}
	for _, c := range wire.Codes() {
		today.add("code", fmt.Sprint(uint16(c.Code)), "sent", c.Name)
	}
	report(t, missing(t, func(i item) bool { return today[i] }, "code"))
}

// listExports prints a line for each export of a package, and for each member of an exported class. It reads client.js in
// place of an entry file that only `npm pack` creates. A fresh clone has no node_modules, so it skips the import of React and Immer,
// and resolves the name of each SDK from within that SDK.
const listExports = `
import { existsSync, readFileSync } from "node:fs";
import { register } from "node:module";
import { pathToFileURL } from "node:url";

function resolve(name, context, next) {
  const sdk = name.match(/^@trunkline\/(\w+)/)?.[1];
  return next(name, sdk ? { ...context, parentURL: new URL("../../" + sdk + "/package.json", context.parentURL).href } : context);
}
async function load(url, context, next) {
  const loaded = await next(url, context);
  return loaded.source ? { ...loaded, source: String(loaded.source).replace(/^import [^;]* from "(react|immer)";/m, "") } : loaded;
}
register("data:text/javascript," + encodeURIComponent("export " + resolve + "export " + load));

for (const folder of process.argv.slice(1).filter((f) => existsSync(f))) {
  const { name, exports } = JSON.parse(readFileSync(folder + "/package.json", "utf8"));
  for (const [subpath, target] of Object.entries(exports["."] ? exports : { ".": exports })) {
    const entry = [target.default ?? target, "client.js"].map((file) => folder + "/" + file).find((f) => existsSync(f));
    if (!entry.endsWith(".js")) continue;
    for (const [key, value] of Object.entries(await import(pathToFileURL(entry)))) {
      const members = Object.getOwnPropertyNames(value?.prototype ?? {}).filter((m) => m !== "constructor");
      console.log(name + subpath.slice(1), key, ...members.map((m) => key + "." + m));
    }
  }
}`

func javaScriptExports(t *testing.T, dir string) offer {
	t.Helper()
	testenv.NeedTools(t, "node")
	cmd := exec.Command("node", "--input-type=module", "-e", listExports, "sdk/js/client", "sdk/js/backend", "sdk/js/rooms")
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("list the JavaScript exports: %v", err)
	}
	o := offer{}
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		o.add("export", words[0], words[1:]...)
	}
	return o
}

// Proves rule 29.1.
func TestJavaScriptExportsRemain(t *testing.T) {
	today := javaScriptExports(t, root)
	report(t, missing(t, func(i item) bool { return today[i] }, "export"))
}
