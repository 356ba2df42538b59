package pgtest

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"syscall"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
)

// program is a server's process.
type program struct {
	cmd    *exec.Cmd
	exited chan struct{}
	// firstError is from its log, and may be read once it has exited.
	firstError string
}

// start runs a command, and waits for a line of its log that contains readyText.
func start(ctx context.Context, cmd *exec.Cmd, readyText string) (*program, error) {
	var log strings.Builder // what the program has written until it was ready
	ready := make(chan struct{})
	isReady := false
	p := &program{cmd: cmd, exited: make(chan struct{})}
	cmd.Stderr = subprocess.LineWriter(func(line string) {
		if p.firstError == "" && strings.Contains(line, "ERROR:") {
			p.firstError = line
		}
		if isReady {
			return
		}
		fmt.Fprintln(&log, line)
		isReady = strings.Contains(line, readyText)
		if isReady {
			close(ready)
		}
	})
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		_ = cmd.Wait()
		close(p.exited)
	}()
	select {
	case <-ready:
		return p, nil
	case <-p.exited:
		return nil, fmt.Errorf("%s has exited: %s", cmd.Path, &log)
	case <-ctx.Done():
		p.stop(syscall.SIGQUIT)
		return nil, fmt.Errorf("wait for %s: %w: %s", cmd.Path, ctx.Err(), &log)
	}
}

// stop sends a signal, and waits until the program and its children have exited. It does nothing if p is nil or has exited.
func (p *program) stop(signal syscall.Signal) {
	if p == nil {
		return
	}
	if p.cmd.Process.Signal(signal) != nil { // Windows can only kill
		_ = p.cmd.Process.Kill()
	}
	<-p.exited
}
