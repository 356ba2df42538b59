//go:build unix

package subprocess

import (
	"os"
	"syscall"
)

// sendSignal sends s to p's process group. If p is not a group leader, only p receives the signal.
func sendSignal(p *os.Process, s syscall.Signal) {
	if syscall.Kill(-p.Pid, s) != nil {
		_ = p.Signal(s)
	}
}
