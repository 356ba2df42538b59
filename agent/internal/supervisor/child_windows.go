package supervisor

import (
	"os/exec"
	"syscall"
)

// child is the process that Start has launched. On Windows, that is the program itself, with no supervisor in between.
type child struct{ cmd *exec.Cmd }

func takeOver() {}

func startChild(p Program, cmd *exec.Cmd) (*child, error) {
	cmd.Path = p.Path
	cmd.Args = p.Args
	if p.StdinOpen {
		if _, err := cmd.StdinPipe(); err != nil { // cmd keeps the pipe open until Wait
			return nil, err
		}
	}
	return &child{cmd}, cmd.Start()
}

func (c *child) pid() int { return c.cmd.Process.Pid }

// terminate kills the program, because Windows has no signal that asks it to stop.
func (c *child) terminate() { c.kill() }

func (c *child) kill() { _ = c.cmd.Process.Kill() }

func (c *child) wait() Exit {
	_ = c.cmd.Wait() // the state has the result, and a broken output is no failure
	return exitOfState(c.cmd.ProcessState)
}

func exitOf(status syscall.WaitStatus) Exit { return Exit{Status: status.ExitStatus()} }
