package supervisor

import (
	"encoding/gob"
	"errors"
	"io"
	"os"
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

// wait also kills what remains of the supervisor's session, in case the supervisor was itself killed. It collects the supervisor only
// afterwards, because that frees its ID for the session of a stranger.
func (c *child) wait() error {
	var err error = unix.EINTR
	for errors.Is(err, unix.EINTR) {
		err = unix.Waitid(unix.P_PID, c.cmd.Process.Pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil)
	}
	if err == nil {
		killSession(c.cmd.Process.Pid)
	}
	return c.cmd.Wait()
}

func killSession(id int) {
	isInSession := func(pid int) bool {
		session, err := unix.Getsid(pid)
		return err == nil && session == id
	}
	for _, pid := range allProcesses() {
		if !isInSession(pid) {
			continue
		}
		process, _ := os.FindProcess(pid) // never fails on Linux; the handle does not follow the ID to another process
		if isInSession(pid) {
			_ = process.Kill()
		}
		_ = process.Release()
	}
}
