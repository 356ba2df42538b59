package trunkline_test

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/trunkline-edge/trunkline"

// importRule lists the packages of this module that a folder can import. It also applies to subfolders without their own
// rule.
type importRule struct {
	folder string
	// allowed lists the folders of this module that may be imported. "*" allows any folder.
	allowed []string
	// reason explains the rule in the test's failure message.
	reason string
}

// importRules must cover every folder, either directly or through a parent folder.
var importRules = []importRule{
	{
		".", nil,
		"the root provides only the version",
	},
	{"wire", nil, "almost every package imports wire, and would inherit its dependencies"},
	{
		"wire/hathora",
		[]string{"wire"},
		"the legacy codec is pure functions over the same ids and codes",
	},
	{
		"placement",
		[]string{"wire"},
		"the table and the choice must give the same result on every node, so they see ids and inputs only",
	},
	{"lease", nil, "nodes and backends share it, so it must stay small"},
	{"histogram", nil, "it is independent of the measured code"},
	{"ratelimit", nil, "it counts by key, and the caller decides what a key means"},
	{"panics", nil, "every package that recovers from panics logs them by the same rule"},
	{"console", nil, "the pages reach the node only through the admin API"},
	{"osfile", nil, "it is independent of file contents"},
	{
		"cluster",
		[]string{"cluster/loglimit", "cluster/consensus", "cluster/rpc", "cluster/gossip", "cluster/nodeport", "cluster/trust", "histogram", "lease", "osfile", "placement", "wire"},
		"the control plane shares only the table with the data plane",
	},
	{
		"cluster/trust",
		[]string{"osfile"},
		"credentials depend on files only",
	},
	{
		"cluster/nodeport",
		[]string{"cluster/loglimit", "cluster/trust", "panics", "pipe", "ratelimit"},
		"the port between nodes carries bytes for others and understands none of them",
	},
	{"cluster/loglimit", nil, "the parts of a cluster limit repeated log lines by one rule"},
	{
		"cluster/rpc",
		[]string{"cluster/loglimit", "cluster/nodeport", "panics"},
		"the meaning of a call belongs to its handler",
	},
	{
		"cluster/gossip",
		[]string{"cluster/loglimit", "cluster/nodeport", "cluster/trust", "wire"},
		"gossip may be stale, so it must not change the table",
	},
	{
		"cluster/consensus",
		[]string{"cluster/loglimit", "osfile", "placement", "wire"},
		"the caller supplies proposals and connections",
	},
	{
		"cluster/clustertest",
		[]string{"cluster", "cluster/nodeport", "cluster/trust", "netsim", "placement", "test/testenv", "wire"},
		"many nodes in one process, for tests",
	},
	{"pipe", nil, "batching socket I/O serves tunnels, clients and links alike, so it knows none of them"},
	{
		"tunnel",
		[]string{"lease", "panics", "pipe", "wire", "wire/hathora"},
		"backends import it through sdk, so it must not depend on the node",
	},
	{
		"edge",
		[]string{"edge/api", "edge/bridge", "edge/client", "edge/internal/env", "edge/link", "edge/owner", "edge/room", "lease", "pipe", "placement", "tunnel", "wire"},
		"the router reads the table, and reaches the cluster only through an interface",
	},
	{
		"edge/room",
		[]string{"edge/client", "edge/internal/env", "pipe", "placement", "ratelimit", "tunnel", "wire"},
		"a room must not know whether its backend is on this node",
	},
	{
		"edge/owner",
		[]string{"edge/client", "edge/internal/env", "edge/room", "pipe", "placement", "ratelimit", "tunnel", "wire"},
		"the owner treats the sessions of all nodes alike, so it must not know about links",
	},
	{
		"edge/bridge",
		[]string{"edge/internal/env", "edge/link", "edge/owner", "edge/room", "pipe", "placement", "tunnel", "wire"},
		"the bridge connects rooms and owners across nodes, and never touches a client connection",
	},
	{
		"edge/internal/env",
		[]string{"histogram", "lease", "panics", "pipe", "placement", "ratelimit", "tunnel", "wire"},
		"all parts of the router import it, so it must not import any of them",
	},
	{
		"edge/api",
		[]string{"auth", "panics", "pipe", "ratelimit", "sdk/js", "wire"},
		"the API reaches rooms only through interfaces",
	},
	{
		"edge/client",
		[]string{"panics", "pipe", "ratelimit", "wire", "wire/hathora"},
		"a client connection leaves routing to the router",
	},
	{
		"edge/quicport",
		[]string{"panics", "pipe", "ratelimit"},
		"a transport is independent of the frames that it carries",
	},
	{
		"edge/webtransport",
		[]string{"edge/quicport", "wire"},
		"a transport is independent of the frames that it carries",
	},
	{
		"edge/udpport",
		[]string{"panics", "pipe", "ratelimit"},
		"a transport is independent of the frames that it carries",
	},
	{
		"edge/link",
		[]string{"histogram", "panics", "pipe", "wire"},
		"the caller supplies the listener and the dialer",
	},
	{
		"dns",
		[]string{"panics", "ratelimit"},
		"the caller supplies the list of nodes",
	},
	{"auth", nil, "authentication depends only on tokens and keys"},
	{
		"auth/logins",
		[]string{"auth", "osfile", "panics"},
		"it stores only identities",
	},
	{"dns/nearest", nil, "the caller supplies all measurements"},
	{
		"admin",
		[]string{"panics", "wire"},
		"it serves the endpoints that package server supplies, and holds no node state",
	},
	{
		"sdk",
		[]string{"lease", "sdk/store", "tunnel", "wire"},
		"every Go backend inherits its dependencies",
	},
	{"sdk/store", []string{"wire"}, "fencing depends only on room IDs and epochs"},
	{
		"agent",
		[]string{"sdk", "wire"},
		"the agent is an ordinary backend",
	},
	{"sdk/js", nil, "it only embeds the JavaScript files"},
	{
		"examples",
		[]string{"sdk", "wire"},
		"examples use only the public packages",
	},
	{
		"cmd/trunkline",
		[]string{"admin", "agent", "cluster", "cluster/trust", "cmd/trunkline/drill", "osfile", "sdk", "server", "wire"},
		"the command line parses flags and prints results; package server runs the node",
	},
	{
		"server",
		[]string{"*"},
		"it assembles a node from all other packages",
	},
	{
		"edge/apps",
		[]string{"auth", "placement", "wire"},
		"the rules for apps depend only on the table and the login configuration",
	},
	{
		"server/live",
		[]string{"admin"},
		"the caller supplies the observations of the cluster",
	},
	{
		"server/history",
		[]string{"admin", "placement", "wire"},
		"it observes the table, and the caller supplies the pauses",
	},
	{
		"server/usage",
		[]string{"admin", "osfile", "panics", "wire"},
		"the caller supplies the events, the clock and the peers",
	},
	{
		"server/webhook",
		[]string{"admin"},
		"the caller supplies the events and the stored webhooks",
	},
	{
		"server/otlp",
		[]string{"admin"},
		"the caller supplies the metrics and the events",
	},
	{
		"server/bots",
		[]string{"sdk", "wire"},
		"bots reach a node only through its public ports",
	},
	{
		"server/certs",
		[]string{"osfile"},
		"the caller supplies the shared storage",
	},
	{
		"netsim",
		nil,
		"the network simulator is independent of the traffic that it carries",
	},
	{
		"process",
		nil,
		"it is independent of the programs that it runs",
	},
	{
		"cmd/trunkline-bench",
		[]string{"pipe", "process", "sdk", "wire", "wire/hathora"},
		"the load generator measures nodes from outside, so it needs only the public protocols",
	},
	{
		"cmd/trunkline/drill",
		[]string{"admin", "process", "sdk", "sdk/store", "wire"},
		"a drill sees the cluster from outside, through the public SDK and the admin API",
	},
	{
		"test",
		[]string{"*"},
		"these tests run whole nodes",
	},
}

// dependency names a third-party module and the folders that are allowed to import it. Unlisted modules are forbidden.
type dependency struct {
	module  string
	folders []string
	reason  string
}

var dependencies = []dependency{
	{"golang.org/x/sys", []string{"pipe", "edge", "cluster", "lease", "osfile", "cmd/trunkline", "cmd/trunkline-bench", "test"}, "socket options, clocks, file locks and process statistics"},
	{"golang.org/x/sync", []string{"agent", "edge", "auth", "admin", "cluster", "server", "cmd/trunkline", "cmd/trunkline-bench", "test"}, "errgroup; tunnel and sdk avoid it to stay small"},
	{"golang.org/x/time", []string{"agent", "auth", "cluster", "edge", "ratelimit", "cmd/trunkline"}, "rate limits"},
	{"github.com/gobwas/ws", []string{"agent", "edge/client", "tunnel", "sdk", "cmd/trunkline-bench", "test"}, "WebSocket connections"},
	{"github.com/quic-go/quic-go", []string{"edge/quicport", "edge/webtransport", "sdk", "cmd/trunkline-bench"}, "QUIC connections"},
	{"github.com/quic-go/webtransport-go", []string{"edge/webtransport", "cmd/trunkline-bench"}, "WebTransport sessions"},
	{"github.com/pion/dtls/v4", []string{"edge/udpport", "cmd/trunkline-bench"}, "DTLS connections"},
	{"github.com/pion/logging", []string{"edge/udpport"}, "the logger interface of pion/dtls"},
	{"github.com/gobwas/httphead", []string{"edge/client"}, "part of gobwas/ws"},
	{"github.com/gobwas/pool", []string{"edge/client"}, "part of gobwas/ws"},
	{"github.com/golang-jwt/jwt/v5", []string{"auth"}, "token verification"},
	{"go.etcd.io/bbolt", []string{"auth/logins", "server/usage"}, "the stores of logins and usage"},
	{"github.com/prometheus/client_golang", []string{"admin", "cmd/trunkline"}, "packages keep plain counters"},
	{"github.com/prometheus/client_model", []string{"admin", "server/otlp"}, "OpenTelemetry gets the same samples as /metrics"},
	{"github.com/alecthomas/kong", []string{"server", "cmd/trunkline", "cmd/trunkline-bench"}, "flags are parsed at assembly; packages get plain fields"},
	{"github.com/agnivade/levenshtein", []string{"cmd/trunkline"}, "suggests the closest name for a misspelled setting"},
	{"go.yaml.in/yaml/v3", []string{"cmd/trunkline"}, "configuration files are read at assembly"},
	{"github.com/hashicorp/raft", []string{"cluster"}, "consensus"},
	{"github.com/hashicorp/memberlist", []string{"cluster"}, "gossip"},
	{"github.com/hashicorp/go-hclog", []string{"cluster"}, "the logger interface of raft"},
	{"github.com/hashicorp/go-metrics", []string{"cluster"}, "the metrics interface of raft and memberlist"},
	{"github.com/caddyserver/certmagic", []string{"server/certs"}, "certificates are ordered in one place"},
	{"github.com/mholt/acmez/v3", []string{"server/certs"}, "the ACME types of certmagic"},
	{"go.uber.org/zap", []string{"server/certs"}, "the logger interface of certmagic"},
	{"golang.org/x/net", []string{"server", "dns"}, "netutil bounds the connections of the plain HTTP port and of DNS"},
	{"github.com/miekg/dns", []string{"dns"}, "the name server"},
	{"github.com/oschwald/maxminddb-golang/v2", []string{"dns"}, "the location database"},
	{"github.com/HdrHistogram/hdrhistogram-go", []string{"cmd/trunkline-bench"}, "latency percentiles"},
}

// testDependencies lists the modules that any test file may import.
var testDependencies = []string{"go.uber.org/goleak", "pgregory.net/rapid", "github.com/anishathalye/porcupine", "github.com/letsencrypt/pebble/v2", "github.com/miekg/dns", "github.com/maxmind/mmdbwriter", "golang.org/x/tools"}

// bans lists the standard library packages that a folder must not import.
var bans = []struct {
	folder  string
	imports string
	reason  string
}{
	{"wire", `^(net|os|net/http|time|sync|context|math/rand.*|log.*)$`, "wire has no socket, no goroutine, no clock"},
	{"placement", `^(net|os|net/http|math/rand.*|crypto/rand|log.*)$`, "the table must be deterministic"},
	{"tunnel", `^net/http$`, "the sdk imports tunnel and stays light"},
}

var bannedCalls = []struct {
	folder, call string
	reason       string
}{
	{"placement", "time.Now", "the table gives the same result on every node and at any time; clocks are inputs"},
	{"placement", "time.Since", "the table gives the same result on every node and at any time; clocks are inputs"},
}

// Maximum lengths of a file and a function, in lines.
const (
	maxFile     = 600
	maxFunction = 80
)

var vagueName = regexp.MustCompile(`^(utils?|helpers?|commons?|misc|managers?|pkg)$`)

type source struct {
	name    string // path relative to the module root
	folder  string
	test    bool
	lines   int
	file    *ast.File
	fset    *token.FileSet
	imports []string
}

func TestImportsFollowTheRules(t *testing.T) {
	for _, s := range sources(t) {
		rule, ok := ruleFor(s.folder)
		if !ok {
			t.Errorf("%s: the folder %s has no rule in arch_test.go: give it one, with its reason", s.name, s.folder)
			continue
		}
		for _, imported := range s.imports {
			folder, ours := strings.CutPrefix(imported, module+"/")
			if !ours || folder == s.folder {
				continue
			}
			if !slices.Contains(rule.allowed, "*") && !slices.Contains(rule.allowed, folder) && !testMayImport(s, folder) {
				t.Errorf("%s imports %s; %s may import only %v: %s", s.name, folder, rule.folder, rule.allowed, rule.reason)
			}
		}
	}
}

func TestDependenciesStayInTheirFolders(t *testing.T) {
	for _, s := range sources(t) {
		for _, imported := range s.imports {
			if strings.HasPrefix(imported, module) || !strings.Contains(strings.SplitN(imported, "/", 2)[0], ".") {
				continue
			}
			if s.test && slices.ContainsFunc(testDependencies, func(m string) bool { return hasPathPrefix(imported, m) }) {
				continue
			}
			i := slices.IndexFunc(dependencies, func(g dependency) bool { return hasPathPrefix(imported, g.module) })
			if i < 0 {
				t.Errorf("%s imports %s, which no rule in arch_test.go admits", s.name, imported)
				continue
			}
			g := dependencies[i]
			if !slices.ContainsFunc(g.folders, func(f string) bool { return hasPathPrefix(s.folder, f) }) {
				t.Errorf("%s imports %s, which belongs in %v: %s", s.name, imported, g.folders, g.reason)
			}
		}
	}
}

func TestPurePackagesStayPure(t *testing.T) {
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		for _, ban := range bans {
			pattern := regexp.MustCompile(ban.imports)
			for _, imported := range s.imports {
				if hasPathPrefix(s.folder, ban.folder) && pattern.MatchString(imported) {
					t.Errorf("%s imports %s: %s", s.name, imported, ban.reason)
				}
			}
		}
		for _, ban := range bannedCalls {
			if !hasPathPrefix(s.folder, ban.folder) {
				continue
			}
			ast.Inspect(s.file, func(n ast.Node) bool {
				sel, ok := n.(*ast.SelectorExpr)
				if !ok {
					return true
				}
				if x, ok := sel.X.(*ast.Ident); ok && x.Name+"."+sel.Sel.Name == ban.call {
					t.Errorf("%s calls %s: %s", s.fset.Position(n.Pos()), ban.call, ban.reason)
				}
				return true
			})
		}
	}
}

func TestPurePackagesStartNoGoroutine(t *testing.T) {
	for _, s := range sources(t) {
		if s.test || !hasPathPrefix(s.folder, "wire") && !hasPathPrefix(s.folder, "placement") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if g, ok := n.(*ast.GoStmt); ok {
				t.Errorf("%s: a goroutine in %s", s.fset.Position(g.Pos()), s.folder)
			}
			return true
		})
	}
}

func TestFilesAndFunctionsAreShort(t *testing.T) {
	for _, s := range sources(t) {
		if s.lines > maxFile {
			t.Errorf("%s has %d lines, limit is %d: split it", s.name, s.lines, maxFile)
		}
		if s.test {
			continue
		}
		for _, decl := range s.file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || f.Body == nil {
				continue
			}
			if n := s.fset.Position(f.End()).Line - s.fset.Position(f.Pos()).Line + 1; n > maxFunction {
				t.Errorf("%s: %s has %d lines, limit is %d", s.fset.Position(f.Pos()), f.Name.Name, n, maxFunction)
			}
		}
	}
}

func TestNamesAreSpecific(t *testing.T) {
	for _, s := range sources(t) {
		parts := strings.FieldsFunc(strings.TrimSuffix(s.name, ".go"), func(r rune) bool { return r == '/' || r == '_' })
		for _, part := range append(parts, s.file.Name.Name) {
			if vagueName.MatchString(part) {
				t.Errorf("%s: %q is too vague: name the file after its content", s.name, part)
			}
		}
	}
}

func TestPackagesHaveAComment(t *testing.T) {
	documented := map[string]bool{}
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		documented[s.folder] = documented[s.folder] || s.file.Doc != nil
	}
	for folder, ok := range documented {
		if !ok {
			t.Errorf("%s has no package comment: describe its job, its limits and its goroutines", folder)
		}
	}
}

// This test catches doc comments that were not updated when their identifier was renamed.
func TestCommentsBeginWithTheNameTheyDescribe(t *testing.T) {
	identifier := regexp.MustCompile(`^[a-z]+[A-Z]\w*`)
	for _, s := range sources(t) {
		check := func(doc *ast.CommentGroup, names ...*ast.Ident) {
			name := identifier.FindString(doc.Text())
			if name != "" && !slices.ContainsFunc(names, func(n *ast.Ident) bool { return n.Name == name }) {
				t.Errorf("%s: the comment of %v begins with %s", s.fset.Position(doc.Pos()), names, name)
			}
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				check(n.Doc, n.Name)
			case *ast.Field:
				check(n.Doc, n.Names...)
			case *ast.TypeSpec:
				check(n.Doc, n.Name)
			case *ast.ValueSpec:
				check(n.Doc, n.Names...)
			}
			return true
		})
	}
}

func TestNothingRunsBeforeMain(t *testing.T) {
	for _, s := range sources(t) {
		for _, decl := range s.file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name == "init" {
				t.Errorf("%s: replace func init with a constructor", s.fset.Position(f.Pos()))
			}
		}
	}
}

func TestEveryRuleHasAReason(t *testing.T) {
	for _, r := range importRules {
		if r.reason == "" {
			t.Errorf("the rule of %s has no reason", r.folder)
		}
	}
	for _, g := range dependencies {
		if g.reason == "" {
			t.Errorf("the rule of %s has no reason", g.module)
		}
	}
}

// ruleFor returns the rule for folder, falling back to the rule of its nearest ancestor.
func ruleFor(folder string) (importRule, bool) {
	for {
		if i := slices.IndexFunc(importRules, func(r importRule) bool { return r.folder == folder }); i >= 0 {
			return importRules[i], true
		}
		parent := path.Dir(folder)
		if parent == "." || parent == folder {
			return importRule{}, false
		}
		folder = parent
	}
}

// testMayImport reports whether s is a test file with extra permission to import folder. Tests can import their own package,
// its subpackages and test/testenv. Tests under cluster can also import cluster/clustertest.
func testMayImport(s source, folder string) bool {
	rig := folder == "cluster/clustertest" && hasPathPrefix(s.folder, "cluster")
	return s.test && (hasPathPrefix(folder, s.folder) || rig || folder == "test/testenv")
}

func hasPathPrefix(name, root string) bool { return name == root || strings.HasPrefix(name, root+"/") }

func sources(t *testing.T) []source {
	t.Helper()
	found, err := parseSources()
	if err != nil {
		t.Fatalf("read the sources: %v", err)
	}
	if len(found) == 0 {
		t.Fatal("no sources found")
	}
	return found
}

// parseSources parses all Go files of the module once and caches the result.
var parseSources = sync.OnceValues(func() ([]source, error) {
	var found []source
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		base := path.Base(name)
		if d.IsDir() {
			hidden := name != "." && strings.HasPrefix(base, ".")
			if hidden || base == "node_modules" || base == "testdata" || base == "bin" {
				return fs.SkipDir
			}
			return nil
		}
		if path.Ext(name) != ".go" {
			return nil
		}
		s := source{name: name, folder: path.Dir(name), test: strings.HasSuffix(name, "_test.go"), fset: token.NewFileSet()}
		if s.file, err = parser.ParseFile(s.fset, name, nil, parser.ParseComments|parser.SkipObjectResolution); err != nil {
			return err
		}
		s.lines = s.fset.File(s.file.Pos()).LineCount()
		for _, spec := range s.file.Imports {
			imported, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			s.imports = append(s.imports, imported)
		}
		found = append(found, s)
		return nil
	})
	slices.SortFunc(found, func(a, b source) int { return cmp.Compare(a.name, b.name) })
	return found, err
})
