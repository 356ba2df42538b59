// Package suite is for tests that start whole processes. It builds trunkline once for each test binary, starts processes that end with
// the tests, and searches their logs for secrets.
//
// TRUNKLINE_BINARY names a binary that exists, TRUNKLINE_RACE=1 builds it with the race detector, and TRUNKLINE_LOGS names the folder in
// which the logs are kept.
package suite

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/process"
)

var (
	// Work is a temporary folder, which Run removes.
	Work string
	// Logs is the folder for what the processes print, in files that end in .log.
	Logs string
)

// Run runs the tests of a package and returns the exit code. It is not 0 if isSecret is true for a line of a log.
func Run(m *testing.M, isSecret func(line string) bool) (code int) {
	var err error
	if Work, err = os.MkdirTemp("", "trunkline-test-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(Work)
	if Logs = os.Getenv("TRUNKLINE_LOGS"); Logs == "" {
		Logs = filepath.Join(Work, "logs")
	}
	if err := os.MkdirAll(Logs, 0o755); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	code = m.Run()
	for _, leak := range leaks(isSecret) {
		fmt.Println("--- FAIL: a secret stands in a log:", leak)
		code = 1
	}
	return code
}

func leaks(isSecret func(line string) bool) (found []string) {
	files, _ := filepath.Glob(filepath.Join(Logs, "*.log"))
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			found = append(found, err.Error())
			continue
		}
		for line := range strings.Lines(string(data)) {
			if isSecret(line) {
				found = append(found, filepath.Base(file)+": "+strings.TrimSpace(line))
			}
		}
	}
	return found
}

// Binary returns the path of trunkline, which the first call builds.
var Binary = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("TRUNKLINE_BINARY"); path != "" {
		return path, nil
	}
	path := filepath.Join(Work, "trunkline")
	args := []string{"build", "-o", path}
	if os.Getenv("TRUNKLINE_RACE") != "" {
		args = append(args, "-race")
	}
	cmd := exec.Command("go", append(args, "github.com/trunkline-edge/trunkline/cmd/trunkline")...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build trunkline: %w\n%s", err, out)
	}
	return path, nil
})

// starter starts processes from one thread that lives as long as the test binary. On Linux a child with Pdeathsig gets that signal when
// the thread that started it ends.
var starter = sync.OnceValue(func() func(*exec.Cmd) error {
	commands, results := make(chan *exec.Cmd), make(chan error)
	go func() {
		runtime.LockOSThread()
		for cmd := range commands {
			results <- cmd.Start()
		}
	}()
	var mu sync.Mutex
	return func(cmd *exec.Cmd) error {
		mu.Lock()
		defer mu.Unlock()
		commands <- cmd
		return <-results
	}
})

// Start starts a process that is killed when the test binary ends, however that ends.
func Start(cmd *exec.Cmd) error {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	cmd.Env = append(cmd.Environ(), "XDG_CACHE_HOME="+Work) // dev keeps its CA there
	return starter()(cmd)
}

// Children returns a group that starts trunkline and other programs. They end with the test.
func Children(t *testing.T) *process.Group {
	t.Helper()
	path, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	group := process.NewGroup()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = group.Run(ctx)
	}()
	t.Cleanup(func() {
		cancel()
		<-ended
	})
	return group.Program(path)
}
