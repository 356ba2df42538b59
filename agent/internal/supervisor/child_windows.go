package supervisor

import "os/exec"

// child is the program itself.
type child struct{ cmd *exec.Cmd }

func takeOver() {}

func startChild(p Program, cmd *exec.Cmd) (*child, error) {
	cmd.Path = p.Path
	cmd.Args = p.Args
	return &child{cmd}, cmd.Start()
}

// terminate kills the program, because Windows has no signal that asks it to stop.
func (c *child) terminate() { c.kill() }

func (c *child) kill() { _ = c.cmd.Process.Kill() }

func (c *child) wait() error { return c.cmd.Wait() }
