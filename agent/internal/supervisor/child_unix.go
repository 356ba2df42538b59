//go:build unix && !linux

package supervisor

import (
	"os/exec"
	"syscall"
)

// child is the process that Start has launched. Outside Linux, that is the program itself, as the leader of a process group.
type child struct{ cmd *exec.Cmd }

func takeOver() {}

func startChild(p Program, cmd *exec.Cmd) (*child, error) {
	cmd.Path = p.Path
	cmd.Args = p.Args
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if p.StdinOpen {
		if _, err := cmd.StdinPipe(); err != nil { // cmd keeps the pipe open until Wait
			return nil, err
		}
	}
	return &child{cmd}, cmd.Start()
}

func (c *child) pid() int { return c.cmd.Process.Pid }

func (c *child) terminate() { _ = syscall.Kill(-c.cmd.Process.Pid, syscall.SIGTERM) }

func (c *child) kill() { _ = syscall.Kill(-c.cmd.Process.Pid, syscall.SIGKILL) }

// wait waits for the program to exit, kills what remains of its process group, and returns how the program ended.
func (c *child) wait() Exit {
	defer c.kill()
	_ = c.cmd.Wait() // the state has the result, and a broken output is no failure
	return exitOfState(c.cmd.ProcessState)
}
