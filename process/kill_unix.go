//go:build unix

package process

import (
	"os"
	"syscall"
)

// kill signals the child's process group, or only the child if it does not lead a group.
func kill(p *os.Process, s syscall.Signal) {
	if syscall.Kill(-p.Pid, s) != nil {
		_ = p.Signal(s)
	}
}
