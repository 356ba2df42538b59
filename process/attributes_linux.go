package process

import "syscall"

// attributes creates a process group, and has the kernel kill the child when the starting thread exits.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
