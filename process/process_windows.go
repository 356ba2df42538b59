package process

import (
	"os"
	"syscall"
)

func attributes() *syscall.SysProcAttr { return nil }

// kill ignores every signal except SIGKILL. On Windows, Terminate can only ask a child to stop by closing its standard
// input.
func kill(p *os.Process, s syscall.Signal) {
	if s == syscall.SIGKILL {
		_ = p.Kill()
	}
}
