package supervisor

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ownChildren lists the child processes whose exit status os/exec will collect, so that ReapOrphans leaves them alone. It is safe for
// concurrent use.
type ownChildren struct {
	starting sync.RWMutex // read-locked while a child may exist that is not listed yet
	byPID    sync.Map     // of *exec.Cmd
}

var supervisors ownChildren

func (o *ownChildren) start(cmd *exec.Cmd) error {
	o.starting.RLock()
	defer o.starting.RUnlock()
	if err := cmd.Start(); err != nil {
		return err
	}
	o.byPID.Store(cmd.Process.Pid, cmd)
	return nil
}

func (o *ownChildren) wait(cmd *exec.Cmd) error {
	defer o.byPID.CompareAndDelete(cmd.Process.Pid, cmd)
	return cmd.Wait()
}

// reapOthers reaps the exited children that ownChildren does not list, and returns true once no exited child is left. It stops and returns
// false if a reap fails, or if the next exited child is a listed one. The kernel shows no further child until os/exec has reaped that one.
func (o *ownChildren) reapOthers() (isDone bool) {
	o.starting.Lock()
	defer o.starting.Unlock()
	for {
		pid := peekEndedChild()
		if pid == 0 {
			return true
		}
		if _, isOwn := o.byPID.Load(pid); isOwn {
			return false
		}
		if reaped, _ := unix.Wait4(pid, nil, unix.WNOHANG, nil); reaped != pid {
			return false
		}
	}
}

// peekEndedChild returns the ID of a child that has ended, or 0. It does not collect the child.
func peekEndedChild() int {
	// childInfo is the start of siginfo_t for SIGCHLD, whose union unix.Siginfo hides.
	type childInfo struct {
		_   [3]int32
		_   [0]uintptr // aligns the union
		pid int32
	}
	var info unix.Siginfo
	_ = unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) // fails if there is no child
	return int((*childInfo)(unsafe.Pointer(&info)).pid)
}

// ReapOrphans collects the exit status of each child that Start did not create, whenever one exits, until ctx ends. It returns at once
// unless this process has PID 1.
func ReapOrphans(ctx context.Context) {
	if os.Getpid() != 1 {
		return
	}

	exits := make(chan os.Signal, 1)
	signal.Notify(exits, unix.SIGCHLD)
	defer signal.Stop(exits)

	for {
		var retry <-chan time.Time
		if isDone := supervisors.reapOthers(); !isDone {
			retry = time.After(killInterval)
		}
		select {
		case <-exits:
		case <-retry:
		case <-ctx.Done():
			return
		}
	}
}
