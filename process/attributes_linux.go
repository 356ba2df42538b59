package process

import "syscall"

// attributes puts the child in its own process group. It also asks the kernel to kill the child when the parent thread
// exits.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
