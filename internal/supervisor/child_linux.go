package supervisor

import (
	"encoding/gob"
	"errors"
	"io"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// child is a supervisor process, as its parent sees it.
type child struct {
	cmd *exec.Cmd
	// lifeline is the supervisor's standard input. It kills the tree when that closes, which also follows the parent's death.
	lifeline io.WriteCloser
}

func startChild(p Program, cmd *exec.Cmd) (*child, error) {
	cmd.Path = "/proc/self/exe" // works even if an upgrade has replaced the file
	cmd.Args = []string{processName}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a terminal's signals reach only the parent
	lifeline, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	// As arguments, the command would make the supervisor a target of whoever kills the program by its name.
	if err := gob.NewEncoder(lifeline).Encode(p); err != nil {
		return nil, errors.Join(err, lifeline.Close(), cmd.Wait())
	}
	return &child{cmd: cmd, lifeline: lifeline}, nil
}

func (c *child) terminate() { _ = c.cmd.Process.Signal(syscall.SIGTERM) } // fails only after the exit

func (c *child) kill() { _ = c.lifeline.Close() }

// cleanUp kills what remains of the session of a supervisor that was itself killed.
func (c *child) cleanUp() {
	if state := c.cmd.ProcessState; state == nil || state.Exited() {
		return
	}
	for _, pid := range allProcesses() {
		if session, err := unix.Getsid(pid); err == nil && session == c.cmd.Process.Pid {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
	}
}
