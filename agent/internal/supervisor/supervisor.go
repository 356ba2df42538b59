// Package supervisor runs a program so that its descendants end with it. No shell is involved.
//
// On Linux, a copy of the calling program stands between the caller and the program. It adopts orphaned descendants, and kills them
// all when the program exits or the caller dies. The caller's main function must begin with Main, which takes over that
// copy. Other Unix systems only signal the program's process group, and Windows only kills the program itself.
//
// On Linux, a Tree also measures and limits its memory, and makes the kernel's OOM killer choose it before the caller. Start also makes
// the caller non-dumpable, which hides its memory and environment from the program, and disables its core dumps.
//
// Each Tree owns its goroutines, which end before Done is closed.
package supervisor

import (
	"context"
	"io"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// outputWait limits how long the output is still copied after the process has exited, because an escaped descendant may keep it open.
const outputWait = time.Second

var hasMain atomic.Bool

// Main runs the supervisor and exits, in a process that Start has launched as a supervisor. In any other process, it only makes IsReady
// true, and returns at once.
func Main() {
	takeOver()
	hasMain.Store(true)
}

// IsReady reports whether Main has been called. Without that call, Start would run the caller's own main function a second time.
func IsReady() bool { return hasMain.Load() }

// Program describes what Start runs: the executable with its arguments, environment and input, its temporary directory and memory limit.
type Program struct {
	Path string   // the executable file
	Args []string // including the program's name
	Env  []string // the whole environment
	// StdinOpen makes a read of the standard input wait forever. Otherwise that input is empty.
	StdinOpen bool
	// TempDir is a directory that the supervisor removes on Linux if the caller dies. Otherwise the caller removes it.
	TempDir string
	// MemoryLimit, unless it is 0, is the result of Tree.Memory above which the tree is killed. It requires CanMeasure.
	MemoryLimit int64
}

// Tree is a handle on a running program with its descendants, through which the caller measures, stops and waits for them.
type Tree struct {
	child    *child
	done     chan struct{}
	exit     Exit        // set before done is closed
	isKilled atomic.Bool // by Stop
}

// Start runs p, on Linux under a supervisor, and copies its standard output and error to output. It returns the running Tree, which is
// killed if it exceeds p.MemoryLimit. It requires IsReady.
func Start(p Program, output io.Writer) (*Tree, error) {
	awaitOOMKill := watchOOMKills()
	c, err := startChild(p, &exec.Cmd{Env: p.Env, Stdout: output, Stderr: output, WaitDelay: outputWait})
	if err != nil {
		return nil, err
	}

	t := &Tree{child: c, done: make(chan struct{})}
	go func() {
		defer close(t.done)
		t.exit = t.watch(p.MemoryLimit, awaitOOMKill)
	}()
	return t, nil
}

// watch waits until the tree has ended, and kills it if it exceeds the memory limit. It returns how the program ended, including whether
// that limit or the kernel's OOM killer was the cause.
func (t *Tree) watch(limit int64, awaitOOMKill func(context.Context) bool) Exit {
	ctx, cancel := context.WithCancel(context.Background())
	var watchers sync.WaitGroup
	var excess int64
	var hasKernelKilled bool
	watchers.Go(func() { hasKernelKilled = awaitOOMKill(ctx) })
	if limit > 0 {
		watchers.Go(func() {
			excess = t.child.awaitExcess(ctx, limit)
			if excess > 0 {
				t.child.kill()
			}
		})
	}

	exit := t.child.wait()
	cancel()
	watchers.Wait()

	if excess > 0 {
		exit.Memory, exit.MemoryLimit = excess, limit
	} else {
		// A SIGKILL that Stop has sent looks like the OOM killer's, and must not be blamed on memory.
		exit.IsOOMKill = hasKernelKilled && exit.isKill() && !t.isKilled.Load()
	}
	return exit
}

// Done returns a channel that is closed when the program and its descendants have ended.
func (t *Tree) Done() <-chan struct{} { return t.done }

// PID returns the program's own process ID, or 0 if it could not be run.
func (t *Tree) PID() int { return t.child.pid() }

// Memory measures the bytes that the program and its descendants use, without mapped files, and with each shared page once. It takes
// milliseconds for a large program. It returns 0 after Done, and on systems other than Linux.
func (t *Tree) Memory() int64 {
	if chans.IsClosed(t.done) {
		return 0
	}
	return t.child.memory()
}

// Exit says how the program has ended. Call it only after the channel of Done is closed.
func (t *Tree) Exit() Exit { return t.exit }

// Err returns nil if the program has exited with status 0, and otherwise its Exit as an error. Call it only after Done is closed.
func (t *Tree) Err() error {
	if t.exit == (Exit{}) {
		return nil
	}
	return t.exit
}

// Stop sends the program SIGTERM, kills whatever remains of the tree after grace, and waits until the tree has ended. On Windows, it kills
// the program at once.
func (t *Tree) Stop(grace time.Duration) {
	if chans.IsClosed(t.done) {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	t.child.terminate()
	if !chans.Wait(ctx, t.done) {
		t.isKilled.Store(true)
		t.child.kill()
		<-t.done
	}
}
