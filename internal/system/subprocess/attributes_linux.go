package subprocess

import "syscall"

// sysProcAttr returns the attributes that put a child in its own process group, and make the kernel kill the child when the parent thread
// exits.
func sysProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
