package ancestors

import (
	"strings"

	"golang.org/x/sys/unix"
)

// describe returns a zero value for what it cannot read.
func describe(pid int) (parent int, environ []string) {
	if info, err := unix.SysctlKinfoProc("kern.proc.pid", pid); err == nil {
		parent = int(info.Eproc.Ppid)
	}

	// A process that sets its title overwrites its arguments, so their count does not tell where the environment begins.
	block, err := unix.SysctlRaw("kern.procargs2", pid)
	if err != nil {
		return parent, nil
	}
	return parent, strings.Split(string(block), "\x00")
}
