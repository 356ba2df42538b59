package subprocess

import "syscall"

// sysProcAttr puts the child in its own process group. It also asks the kernel to kill the child when the parent thread
// exits.
func sysProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
