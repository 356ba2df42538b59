package tunnel

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/trunkline-edge/trunkline/internal/system/pids"
	"github.com/trunkline-edge/trunkline/wire"
)

// localScope returns the scope of this process's PIDs, for a tunnel from the given port.
func localScope(port uint16) (_ wire.ProcessScope, ok bool) {
	scope, ok := pids.Scope()
	return wire.ScopeOf(scope, port), ok
}

// openProcess returns a pidfd. That needs no access to the process, which may belong to another user and be hidden in /proc.
func openProcess(pid int) (*os.File, error) {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "pidfd"), nil
}

// canAwaitExit reports whether the process exists, and the kernel lets this one watch it.
func canAwaitExit(pid int) bool {
	process, err := openProcess(pid)
	if err != nil {
		return false
	}
	process.Close()
	return true
}

// awaitExit returns true once all threads of the process have exited, even if its parent has not reaped it, or false when ctx ends. A reused
// PID can only delay the result.
func awaitExit(ctx context.Context, pid int) bool {
	process, err := openProcess(pid)
	if err != nil {
		return errors.Is(err, unix.ESRCH)
	}
	defer process.Close()
	raw, err := process.SyscallConn()
	if err != nil {
		return false
	}

	stop := context.AfterFunc(ctx, func() { _ = process.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	return raw.Read(isReadable) == nil
}

func isReadable(fd uintptr) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	for {
		if _, err := unix.Poll(fds, 0); !errors.Is(err, unix.EINTR) {
			return fds[0].Revents&unix.POLLIN != 0
		}
	}
}
