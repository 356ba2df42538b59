package subprocess

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// ErrStopped is returned by Group.Start after the group has stopped.
var ErrStopped = errors.New("process group has stopped")

// killAfter is the time between SIGTERM and SIGKILL when a group stops.
const killAfter = 3 * time.Second

// Command describes a child process of a Group.
type Command struct {
	Name      string   // identifies the child in errors
	Path      string   // the program; defaults to the current executable
	Args      []string // arguments, excluding the program name
	Env       []string // added to the parent's environment
	Dir       string   // the working directory; defaults to the parent's
	WaitReady bool     // whether Start waits for the first line of standard output
}

// Group starts child processes and stops them together. The zero value is an empty group.
type Group struct {
	// Trunkline is the path of the trunkline executable that runs the group's nodes. It defaults to the current executable.
	Trunkline string
	// Launcher is a command with its arguments, such as taskset, that StartDev puts before Trunkline, which must then be set. It must
	// replace itself with the node.
	Launcher []string

	mu      sync.Mutex
	all     []*Process
	stopped bool
}

// Stop closes each child's standard input, sends it SIGTERM, and waits for all to exit. It kills any child that is still running after
// 3 seconds. Afterwards, the group starts no further child.
func (g *Group) Stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopped = true
	for _, p := range g.all {
		p.Terminate()
		defer time.AfterFunc(killAfter, p.Kill).Stop()
	}
	for _, p := range g.all {
		<-p.done
	}
}

// Kill is like Stop, but kills the children immediately.
func (g *Group) Kill() {
	g.mu.Lock()
	for _, p := range g.all {
		p.Kill()
	}
	g.mu.Unlock()
	g.Stop()
}

// Start starts a child process in the group. If c.WaitReady is set, Start waits for the child's first line of standard output, and kills
// the child if ctx ends first. If that line never arrives, the error includes the child's most recent output.
func (g *Group) Start(ctx context.Context, c Command) (*Process, error) {
	ready := make(chan string, 1)
	p, err := g.startChild(c, func(line string) {
		chans.TrySend(ready, line)
	})
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", c.Name, err)
	}
	if !c.WaitReady {
		return p, nil
	}

	select {
	case p.readyLine = <-ready:
	case <-p.done:
		// A child may print its line and exit at once, and select then picks either case.
		if len(ready) == 0 {
			return nil, fmt.Errorf("start %s: exited before it was ready: %v%s", c.Name, p.cmd.ProcessState, p.tail.errorSuffix())
		}
		p.readyLine = <-ready
	case <-ctx.Done():
		p.Kill()
		return nil, fmt.Errorf("wait for %s to become ready: %w%s", c.Name, ctx.Err(), p.tail.errorSuffix())
	}
	return p, nil
}

func (g *Group) startChild(c Command, onLine func(string)) (p *Process, err error) {
	path := c.Path
	if path == "" {
		if path, err = os.Executable(); err != nil {
			return nil, err
		}
	}

	p = new(Process)
	cmd := exec.Command(path, c.Args...)
	cmd.Dir = c.Dir
	cmd.Env = append(os.Environ(), c.Env...)
	cmd.Stdout = io.MultiWriter(&p.tail, LineWriter(onLine))
	cmd.Stderr = &p.tail

	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped {
		return nil, ErrStopped
	}
	if err := p.start(cmd); err != nil {
		return nil, err
	}
	g.all = append(g.all, p)
	return p, nil
}

// ReadyLine returns the child's first line of standard output, or "" if the child was not started with Command.WaitReady.
func (p *Process) ReadyLine() string { return p.readyLine }

// Tail returns the last 4 KiB of the child's combined output. It is empty unless the child was started by a Group.
func (p *Process) Tail() string { return p.tail.String() }
