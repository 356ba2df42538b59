// Package harness runs real processes for tests: nodes, clusters, backends, clients and browsers. It observes nodes only
// from outside, and it works only on Linux.
//
//	func TestMain(m *testing.M) { harness.Main(m) }
//
//	func TestSomething(t *testing.T) {
//		nodes := harness.NewCluster(t, 3, harness.NewServe).Start()
//		app := harness.NewApp("chat")
//		harness.Backend{App: app, Name: "backend-1"}.Attach(t, nodes[0])
//		room := app.CreateRoom(t, nodes[1], app.IssueToken(t, nodes[1], "ann"), nil)
//		...
//	}
//
// Within bubble.Test, the same calls start goroutines in fake time.
//
// Every process and goroutine ends with the test that started it. A failed test prints the end of each process's log.
//
// These variables apply in addition to those of package testenv:
//
//	TRUNKLINE_BINARY=PATH  an existing trunkline binary; by default the harness builds one
//	TRUNKLINE_RACE=1       the binary is built with the race detector
//	TRUNKLINE_LOGS=DIR     the directory in which to keep the logs
package harness

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

var (
	// WorkDir is a temporary directory that exists until all tests have finished.
	WorkDir string
	// Race reports whether the trunkline binary is built with the race detector.
	Race = os.Getenv("TRUNKLINE_RACE") != ""

	logDir  string
	lastLog atomic.Uint32
	builds  sync.Map // maps a program's name to a function that builds it once
)

// Main runs the tests of a package. If this process was started by StartRole, Main runs the requested role instead. Pass a
// pointer to a zero value of each role that the package defines.
func Main(m *testing.M, roles ...Role) {
	runRole(append(roles, new(Backend)))
	var err error
	WorkDir, err = os.MkdirTemp("", "trunkline-test-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(WorkDir)
	logDir = cmp.Or(os.Getenv("TRUNKLINE_LOGS"), WorkDir)
	if err := os.MkdirAll(logDir, 0o755); err != nil {
		panic(err)
	}
	m.Run()
}

// LogPath returns a unique path in the log directory, using name as the suffix.
func LogPath(t testing.TB, name string) string {
	file := fmt.Sprintf("%s-%d-%s", t.Name(), lastLog.Add(1), name)
	return filepath.Join(logDir, strings.NewReplacer("/", "_", " ", "_").Replace(file))
}

// MemoryDir is like t.TempDir, but the directory is in memory, where a sync takes no time.
func MemoryDir(t testing.TB) string {
	dir, err := os.MkdirTemp("/dev/shm", "trunkline-test-")
	Check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// Binary returns the path of the trunkline binary. It builds the binary on first use, unless TRUNKLINE_BINARY is set.
func Binary(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("TRUNKLINE_BINARY"); path != "" {
		return path
	}
	return BuildGo(t, "cmd/trunkline")
}

// BuildGo builds the program in dir, relative to the module root, and returns the binary's path. Later calls reuse the
// binary.
func BuildGo(t testing.TB, dir string) string {
	t.Helper()
	return build(t, dir, fmt.Sprintf("go build -race=%t -o OUT github.com/trunkline-edge/trunkline/%s", Race, dir))
}

// BuildC compiles a C file, links it with OpenSSL and returns the binary's path. Later calls reuse the binary. The compiler
// argument may include flags.
func BuildC(t testing.TB, compiler, file string) string {
	t.Helper()
	name := strings.Fields(compiler)[0]
	testenv.NeedTools(t, name)
	if _, err := os.Stat("/usr/include/openssl/ssl.h"); err != nil {
		testenv.SkipOrFail(t, "the OpenSSL headers are missing; install libssl-dev")
	}
	return build(t, file+"."+name, compiler+" -O1 -Wall -Wextra -Werror -o OUT "+file+" -lssl -lcrypto")
}

// build runs a build command at most once per name and returns the output path. It substitutes that path for the word OUT in
// the command.
func build(t testing.TB, name, command string) string {
	t.Helper()
	path := filepath.Join(WorkDir, filepath.Base(name)+".bin")
	args := strings.Fields(command)
	args[slices.Index(args, "OUT")] = path
	once, _ := builds.LoadOrStore(name, sync.OnceValues(exec.Command(args[0], args[1:]...).CombinedOutput))
	if out, err := once.(func() ([]byte, error))(); err != nil {
		t.Fatalf("build %s: %v\n%s", name, err, out)
	}
	return path
}
