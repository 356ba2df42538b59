//go:build e2e

package released

import (
	"flag"
	"go/ast"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var release = flag.String("release", "", "`commit` of the release whose list TestRecord writes")

func TestMain(m *testing.M) { harness.Main(m) }

func run(t *testing.T, dir, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// TestRecord builds a release, and writes its list.
func TestRecord(t *testing.T) {
	if *release == "" {
		t.Skip("writes a list only with -release COMMIT")
	}
	if !regexp.MustCompile(`^[0-9a-f]{8,40}$`).MatchString(*release) {
		t.Fatalf("invalid -release %q: use at least 8 digits of the commit's hash", *release)
	}
	dir := testenv.CheckOut(t, *release)
	run(t, dir, "go", "build", "-trimpath", "./cmd/trunkline")
	s, p := parseSource(t, dir), program{t, filepath.Join(dir, "trunkline"), map[string]string{}}

	list := offer{}
	for _, verb := range p.verbs() {
		list.add("verb", "", strings.ReplaceAll(verb, " ", "/"))
		maps.Copy(list, p.flagsAndVariables(verb))
	}
	for _, i := range list.of("flag") {
		if i.subject == "serve" && p.acceptsKey(i.name) {
			list.add("key", "", i.name)
		}
	}
	n, routes := startScene(t, p.path), s.routes()
	maps.Copy(list, n.responses(routes))
	maps.Copy(list, n.series())
	for _, i := range routes.of("route") {
		if n.serves(i) {
			list[i] = true
		} else {
			t.Logf("the source names %v, but the node does not serve it", i)
		}
	}
	for _, path := range upgradeRoutes {
		if n.upgrades(path) {
			list.add("websocket", "", path)
		}
	}
	for _, part := range []offer{startScene(t, p.path).outputs(), s.fields(), s.parameters(), s.metrics(), closeCodes(t, dir), javaScriptExports(t, dir)} {
		maps.Copy(list, part)
	}
	harness.Check(t, os.WriteFile(filepath.Join("testdata", (*release)[:8]+".txt"), []byte(list.String()), 0o644))
}

// routes returns the patterns of http.ServeMux in the source. The subject is the port and the method.
func (s source) routes() offer {
	o := offer{}
	for port, files := range map[string]string{"admin": `^(admin|server|server/adminapi)/[^/]+$`, "client": `^edge/api/`} {
		s.inspect(files, func(_ string, n ast.Node) {
			method, path, _ := strings.Cut(stringOf(n), " ")
			if slices.Contains([]string{"GET", "POST", "PUT", "PATCH", "DELETE"}, method) && strings.HasPrefix(path, "/") && !strings.Contains(path, " ") {
				o.add("route", port+" "+method, path)
			}
		})
	}
	return o
}

// closeCodes returns the rows of the table of codes. The subject is the number.
func closeCodes(t *testing.T, dir string) offer {
	text, o := readFile(t, dir, "wire/code.go"), offer{}
	for _, row := range regexp.MustCompile(`\{(Code\w+), "(\w+)"`).FindAllStringSubmatch(text, -1) {
		o.add("code", regexp.MustCompile(`\b` + row[1] + ` +Code = (\d+)`).FindStringSubmatch(text)[1], "sent", row[2])
	}
	return o
}
