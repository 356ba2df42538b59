package harness

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Program is a child of the operating system, or the goroutines that stand for one in package bubble.
type Program interface {
	PID() int
	Done() <-chan struct{}
	Running() bool
	// Wait returns the error with which the program has exited. See [ExitStatus].
	Wait() error
	Signal(syscall.Signal)
	Terminate()
}

// ExitStatus returns the status in an error of Wait. It is -1 if a signal has ended the program.
func ExitStatus(err error) int {
	type exitError interface {
		error
		ExitCode() int
	}
	if exit, ok := errors.AsType[exitError](err); ok {
		return exit.ExitCode()
	}
	return 0
}

// Process is a program that logs to a file.
type Process struct {
	Program
	// Stdin writes to a child's standard input. It is nil if the caller has set that of the command.
	Stdin io.WriteCloser

	t         testing.TB
	name, log string
	isNode    bool // whether cleanUp checks for crashes and, if the test failed, requests a goroutine dump
}

// Start starts a process and kills it when the test ends. Output goes to a log file. If onLine is not nil, it receives each
// line of standard output instead. The test fails if the log contains a secret or a data race report.
func Start(t testing.TB, name string, cmd *exec.Cmd, onLine func(string)) *Process {
	t.Helper()
	var child *subprocess.Process
	p := StartProgram(t, name, func(log *os.File) Program {
		defer log.Close()
		cmd.Stdout, cmd.Stderr = log, log
		if onLine != nil {
			cmd.Stdout = subprocess.LineWriter(onLine)
		}
		var err error
		child, err = subprocess.Start(cmd)
		Check(t, err)
		return child
	})
	p.Stdin = child.Stdin
	return p
}

// StartProgram is like Start for any kind of program. start must see to it that the log is closed.
func StartProgram(t testing.TB, name string, start func(log *os.File) Program) *Process {
	t.Helper()
	p := &Process{t: t, name: name, log: LogPath(t, name+".log")}
	log, err := os.Create(p.log)
	Check(t, err)
	p.Program = start(log)
	t.Cleanup(p.cleanUp)
	return p
}

var crashPattern = regexp.MustCompile(`(?m)^(panic|fatal error): `)

func (p *Process) cleanUp() {
	if p.t.Failed() {
		log := p.Log()
		p.t.Logf("log of %s:\n%s", p.name, log[max(0, len(log)-6<<10):])
		if p.isNode {
			p.Signal(syscall.SIGQUIT)
			Poll(Slack, func() bool { return !p.Running() })
		}
	}
	p.Kill()
	log := p.Log()
	if i := strings.Index(log, "DATA RACE"); i >= 0 {
		p.t.Errorf("%s: %.6000s", p.name, log[i:])
	}
	// Look for crashes here, because most Cluster methods silently skip nodes that have exited.
	if at := crashPattern.FindStringIndex(log); at != nil && p.isNode {
		p.t.Errorf("INVARIANT: %s crashed: %.6000s", p.name, log[at[0]:])
	}
	if testenv.SecretPattern.MatchString(log) {
		p.t.Errorf("log file %s leaks a secret or payload; search it for testenv.SecretPattern", p.log)
	}
}

// Log returns the output of the process so far.
func (p *Process) Log() string {
	data, err := os.ReadFile(p.log)
	Check(p.t, err)
	return string(data)
}

// Kill sends SIGKILL and waits for the process to exit. It returns the time just before it sent the signal.
func (p *Process) Kill() time.Time {
	at := time.Now()
	p.Signal(syscall.SIGKILL)
	<-p.Done()
	return at
}

// Stop sends SIGTERM and waits for the process to exit.
func (p *Process) Stop() {
	p.t.Helper()
	p.Terminate()
	_ = p.Wait()
}

// Wait waits for the process to exit and returns its exit error. It fails the test after Timeout.
func (p *Process) Wait() error {
	p.t.Helper()
	WaitFor(p.t, p.name+" to exit", func() bool { return !p.Running() })
	return p.Program.Wait()
}

// WatchMemory records the current memory use of the process. The returned function fails the test if peak memory use has
// exceeded that baseline by more than mib MiB. The limit is eight times higher with the race detector.
func (p *Process) WatchMemory(mib int) (check func()) {
	if Race {
		mib *= 8
	}
	before := p.memoryMiB("VmRSS:")
	return func() {
		p.t.Helper()
		growth := p.memoryMiB("VmHWM:") - before
		p.t.Logf("%s grew by %d MiB", p.name, growth)
		if growth > mib {
			p.t.Errorf("memory use of %s grew by %d MiB, want at most %d MiB", p.name, growth, mib)
		}
	}
}

func (p *Process) memoryMiB(field string) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	Check(p.t, err)
	_, value, _ := strings.Cut(string(status), field)
	var kib int
	_, err = fmt.Sscan(value, &kib)
	Check(p.t, err)
	return kib >> 10
}

// PeakMemoryMiB returns the most resident memory that the process has had.
func (p *Process) PeakMemoryMiB() int { return p.memoryMiB("VmHWM:") }
