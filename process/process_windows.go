package process

import (
	"os"
	"syscall"
)

func attributes() *syscall.SysProcAttr { return nil }

// kill supports only SIGKILL. On Windows a child stops gracefully when its standard input is closed.
func kill(p *os.Process, s syscall.Signal) {
	if s == syscall.SIGKILL {
		_ = p.Kill()
	}
}
