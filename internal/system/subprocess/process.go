// Package subprocess starts child processes and ties their lifetime to the parent's. It never restarts a process, and it
// signals processes only by ID.
//
// On Linux the kernel kills a child when its parent dies. On other systems the child must exit by itself when its standard
// input is closed; see [WaitForParent].
//
// Each Process owns one goroutine, which ends when the child exits.
package subprocess

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// Process is a handle to a running or exited child process.
type Process struct {
	// Stdin writes to the child's standard input. It is nil if the caller set cmd.Stdin.
	Stdin io.WriteCloser

	cmd  *exec.Cmd
	done chan struct{}
	err  error // valid once done is closed

	tail      tailBuffer // set by Group.Start only
	readyLine string     // set by Group.Start only
}

// Start starts cmd and returns a handle to the child. Unless cmd has its own SysProcAttr, the child leads a new process group. Unless it
// has its own Stdin, the child reads from a pipe, which is Process.Stdin.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := new(Process)
	return p, p.start(cmd)
}

func (p *Process) start(cmd *exec.Cmd) (err error) {
	p.cmd = cmd
	p.done = make(chan struct{})
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, sysProcAttr())
	if cmd.Stdin == nil {
		p.Stdin, err = cmd.StdinPipe()
		if err != nil {
			return err
		}
	}

	started := make(chan error)
	go func() {
		defer close(p.done)
		// Linux kills the child when its parent thread exits, so keep this thread alive until the child has exited.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- cmd.Start()
		p.err = cmd.Wait()
	}()
	return <-started
}

// PID returns the child's process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Done returns a channel that is closed when the child has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Running reports whether the child is still running.
func (p *Process) Running() bool { return !chans.IsClosed(p.done) }

// Wait waits for the child to exit and returns the result of [exec.Cmd.Wait].
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// Signal sends a signal to the child and its process group, unless the child has exited.
func (p *Process) Signal(s syscall.Signal) {
	if p.Running() {
		sendSignal(p.cmd.Process, s)
	}
}

// Kill sends SIGKILL to the child and its process group, without waiting for the child to exit.
func (p *Process) Kill() { p.Signal(syscall.SIGKILL) }

// Terminate closes the child's standard input, and sends SIGTERM to the child and its process group. It does not wait for the exit.
func (p *Process) Terminate() {
	if p.Stdin != nil {
		p.Stdin.Close()
	}
	p.Signal(syscall.SIGTERM)
}

// WaitForParent blocks until ctx is canceled or standard input is closed. A child process calls it to detect that the parent
// has died or called Terminate.
func WaitForParent(ctx context.Context) {
	closed := make(chan struct{})
	go func() {
		io.Copy(io.Discard, os.Stdin)
		close(closed)
	}()
	chans.Wait(ctx, closed)
}
