package subprocess

import (
	"os"
	"syscall"
)

func sysProcAttr() *syscall.SysProcAttr { return nil }

// sendSignal kills the process for SIGKILL, and ignores every other signal. On Windows, Terminate can only ask a child to stop by closing
// its standard input.
func sendSignal(p *os.Process, s syscall.Signal) {
	if s == syscall.SIGKILL {
		_ = p.Kill()
	}
}
