//go:build unix

package process

import (
	"os"
	"syscall"
)

// kill sends a signal to a child and to the process group that it leads.
func kill(p *os.Process, s syscall.Signal) { _ = syscall.Kill(-p.Pid, s) }
