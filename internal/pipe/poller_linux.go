package pipe

import (
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const canPoll = true

// wakeBatch is how many readers the poller starts before it lets them run. An overloaded node's backlog thus waits in the kernel.
// As goroutines, it would run ahead of Raft's heartbeats and of the calls that show the node to be alive. With too few, the
// clients' heartbeats wait for seconds behind the links and tunnels, whose readers have no such limit. Keep it below waitersPerTurn
// of package room.
const wakeBatch = 192

// poller is an edge-triggered epoll instance. The runtime's own poller watches it, so waiting occupies no thread. Its calls never
// block, and bypass the scheduler for the reason given in rawio.go.
type poller struct {
	file *os.File
	raw  syscall.RawConn
}

func newPoller() (*poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	_ = unix.SetNonblock(fd, true) // makes NewFile pass it to the runtime's poller
	p := &poller{file: os.NewFile(uintptr(fd), "epoll")}
	if err = p.file.SetReadDeadline(time.Time{}); err == nil { // fails unless that poller has accepted it
		p.raw, err = p.file.SyscallConn()
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *poller) add(fd int32) error { return p.control(unix.EPOLL_CTL_ADD, fd) }

func (p *poller) remove(fd int32) { _ = p.control(unix.EPOLL_CTL_DEL, fd) }

func (p *poller) control(op int, fd int32) (err error) {
	closed := p.raw.Control(func(epoll uintptr) {
		err = unix.EpollCtl(int(epoll), op, int(fd), &unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: fd})
	})
	if closed != nil {
		return closed
	}
	return err
}

// run calls ready for each descriptor that has become readable or has failed, until close is called.
func (p *poller) run(ready func(fd int32)) {
	events := make([]unix.EpollEvent, wakeBatch)
	// Each call of Read forgets earlier readiness, so all waiting happens within one call.
	_ = p.raw.Read(func(epoll uintptr) bool {
		for {
			n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, epoll, uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)
			if errno != 0 { // only EINTR is possible
				continue
			}
			for _, e := range events[:n] {
				ready(e.Fd)
			}
			if int(n) < len(events) {
				return false
			}
			runtime.Gosched()
		}
	})
}

func (p *poller) close() { _ = p.file.Close() }
