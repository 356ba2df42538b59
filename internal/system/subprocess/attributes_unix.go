//go:build unix && !linux

package subprocess

import "syscall"

// sysProcAttr puts the child in its own process group. There is no portable equivalent of Linux's Pdeathsig.
func sysProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true}
}
