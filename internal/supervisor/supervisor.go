// Package supervisor runs a program so that its descendants end with it. No shell is involved.
//
// On Linux, a copy of the calling program stands between the caller and the program. It adopts orphaned descendants, and kills them
// all when the program exits or the caller dies. This package's init function takes over that copy, so the caller's main function
// never runs in it. Other Unix systems only signal the program's process group, and Windows only kills the program itself.
//
// Each Tree owns its goroutines, which end before Done is closed.
package supervisor

import (
	"context"
	"io"
	"os/exec"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
)

// outputWait limits the wait for the end of the output, which a descendant that has escaped may keep open.
const outputWait = time.Second

// Program describes what to run.
type Program struct {
	Path string   // the executable file
	Args []string // including the program's name
	Env  []string // the whole environment
	// TempFile is removed on Linux if the caller dies. Otherwise the caller removes it.
	TempFile string
}

// Tree is a running program with its descendants.
type Tree struct {
	child *child
	done  chan struct{}
	err   error // set before done is closed
}

// Start runs p, and copies its standard output and error to output. Its standard input is empty.
func Start(p Program, output io.Writer) (*Tree, error) {
	c, err := startChild(p, &exec.Cmd{Env: p.Env, Stdout: output, Stderr: output, WaitDelay: outputWait})
	if err != nil {
		return nil, err
	}
	t := &Tree{child: c, done: make(chan struct{})}
	go func() {
		defer close(t.done)
		_ = c.cmd.Wait() // the state has the result, and a broken output is no failure
		c.cleanUp()
		if state := c.cmd.ProcessState; state == nil || !state.Success() {
			t.err = &exec.ExitError{ProcessState: state}
		}
	}()
	return t, nil
}

// Done is closed when the program and its descendants have ended.
func (t *Tree) Done() <-chan struct{} { return t.done }

// Err returns nil if the program has exited with status 0. On Linux, a signal shows as 128 plus its number. Call Err after Done.
func (t *Tree) Err() error { return t.err }

// Stop sends SIGTERM, kills what remains after grace, and waits for Done.
func (t *Tree) Stop(grace time.Duration) {
	if chans.IsClosed(t.done) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	t.child.terminate()
	if !chans.Wait(ctx, t.done) {
		t.child.kill()
		<-t.done
	}
}
