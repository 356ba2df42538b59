//go:build unix && !linux

package process

import "syscall"

// attributes creates a process group. These systems have no signal for the death of the parent.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true}
}
