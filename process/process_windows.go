package process

import (
	"os"
	"syscall"
)

// attributes leaves everything as it is: only its standard input tells the child of its parent's death.
func attributes() *syscall.SysProcAttr { return nil }

// kill ends a child. Windows has no SIGTERM: the end of its standard input asks the child to end.
func kill(p *os.Process, s syscall.Signal) {
	if s == syscall.SIGKILL {
		_ = p.Kill()
	}
}
