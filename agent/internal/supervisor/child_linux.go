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

// child is the parent's handle on a supervisor process: its command, the pipe that keeps it alive, and the pipe with its reports.
type child struct {
	cmd *exec.Cmd
	// lifeline is the write end of the supervisor's standard input. When it closes, as at the parent's death, the supervisor kills the tree.
	lifeline io.WriteCloser
	reports  *os.File     // see reportsFD
	decoder  *gob.Decoder // of reports
	started  startReport  // zero if the program could not be run
}

func startChild(p Program, cmd *exec.Cmd) (*child, error) {
	path, err := ownExecutable()
	if err != nil {
		return nil, err
	}

	// The program runs as the caller's user, so it could read the caller's memory and environment in /proc. An exec resets the flag.
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // a sandbox may forbid prctl

	cmd.Path = path
	cmd.Args = []string{processName}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a terminal's signals reach only the parent

	reports, reporter, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd.ExtraFiles = []*os.File{reporter}
	lifeline, err := cmd.StdinPipe()
	if err == nil {
		err = supervisors.start(cmd)
	}
	_ = reporter.Close()
	if err != nil {
		return nil, errors.Join(err, reports.Close())
	}

	// Send the command to the supervisor through its standard input. In the supervisor's arguments, the command would make the supervisor
	// a target of whoever kills the program by its name.
	if err := gob.NewEncoder(lifeline).Encode(p); err != nil {
		return nil, errors.Join(err, lifeline.Close(), supervisors.wait(cmd), reports.Close())
	}

	c := &child{cmd: cmd, lifeline: lifeline, reports: reports, decoder: gob.NewDecoder(reports)}
	_ = c.decoder.Decode(&c.started) // after a failure, the output and wait have the cause
	return c, nil
}

func (c *child) pid() int { return c.started.PID }

func (c *child) memory() int64 { return measure(machine.descendants(c.cmd.Process.Pid)) }

func (c *child) terminate() { _ = c.cmd.Process.Signal(syscall.SIGTERM) } // fails only after the exit

func (c *child) kill() { _ = c.lifeline.Close() }

// wait blocks until the supervisor has exited, and returns the program's Exit as the supervisor has reported it, or else the supervisor's
// own. It also kills what remains of the supervisor's session, in case the supervisor was itself killed. It reaps the supervisor only
// afterwards, because that frees its ID for an unrelated session.
func (c *child) wait() (exit Exit) {
	defer c.reports.Close()
	isReported := c.decoder.Decode(&exit) == nil

	var err error = unix.EINTR
	for errors.Is(err, unix.EINTR) {
		err = unix.Waitid(unix.P_PID, c.cmd.Process.Pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil)
	}
	if err == nil {
		killSession(c.cmd.Process.Pid)
	}

	_ = supervisors.wait(c.cmd) // the state has the result, and a broken output is no failure
	if !isReported {
		return exitOfState(c.cmd.ProcessState)
	}
	return exit
}

// killSession kills all processes of a session except its leader.
func killSession(id int) {
	isInSession := func(pid int) bool {
		session, err := unix.Getsid(pid)
		return err == nil && session == id
	}

	for _, pid := range allProcesses() {
		if pid == id || !isInSession(pid) {
			continue
		}
		process, _ := os.FindProcess(pid) // never fails on Linux; the handle does not follow the ID to another process
		if isInSession(pid) {
			_ = process.Kill()
		}
		_ = process.Release()
	}
}
