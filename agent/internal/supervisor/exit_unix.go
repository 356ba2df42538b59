//go:build unix

package supervisor

import (
	"cmp"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

func exitOf(status syscall.WaitStatus) Exit {
	if status.Signaled() {
		return Exit{Signal: cmp.Or(unix.SignalName(status.Signal()), strconv.Itoa(int(status.Signal())))}
	}
	return Exit{Status: status.ExitStatus()}
}
