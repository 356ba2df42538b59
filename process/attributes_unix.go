//go:build unix && !linux

package process

import "syscall"

// attributes puts the child in its own process group. There is no portable equivalent of Linux's Pdeathsig.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true}
}
