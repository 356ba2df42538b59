package loop

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Socket is a TCP connection whose events come from a Group's loops, not Go's poller. One goroutine at a time may read, and one may write.
type Socket struct {
	group         *Group
	local, remote net.Addr
	loop          atomic.Pointer[loop] // the loop that last ran the reader
	fd            int32
	lastPeriod    uint32 // for the Group's activityMeter; guarded by its lock

	mu      sync.Mutex
	in, out direction
	users   int32 // calls that are using fd
	closed  bool
	hungUp  bool // the kernel has reported the end of the input, and will not do so again
}

// direction records whether a socket's input or output is ready, who waits for it, and its deadline.
type direction struct {
	resume  func()      // continues the reader or writer that waits, if any
	timer   *time.Timer // for the deadline
	expired bool
	ready   bool // a system call may succeed, because an event has arrived since the last one
}

// takeWaiter removes and returns the function that resumes the waiting reader or writer, or nil. The caller must call it.
func (d *direction) takeWaiter() (resume func()) {
	resume, d.resume = d.resume, nil
	return resume
}

func (d *direction) wake() {
	if resume := d.takeWaiter(); resume != nil {
		go resume()
	}
}

func newSocket(fd int, c net.Conn) *Socket {
	return &Socket{fd: int32(fd), local: c.LocalAddr(), remote: c.RemoteAddr(), in: direction{ready: true}}
}

// notify marks the socket as readable or writable, according to the flags of an epoll event, and wakes a waiting writer. If input has
// arrived or ended, it returns the function that resumes the waiting reader, which the caller must run. Otherwise it returns nil.
func (s *Socket) notify(flags uint32) (resume func()) {
	const failed = unix.EPOLLERR | unix.EPOLLHUP
	s.mu.Lock()
	defer s.mu.Unlock()
	if flags&(unix.EPOLLOUT|failed) != 0 {
		s.out.ready = true
		s.out.wake()
	}

	if flags&(unix.EPOLLIN|unix.EPOLLRDHUP|failed) == 0 {
		return nil
	}
	s.hungUp = s.hungUp || flags&(unix.EPOLLRDHUP|failed) != 0
	s.in.ready = true
	return s.in.takeWaiter()
}

// TakeInput reports whether a read may find anything, because input has arrived since its last call or the peer has hung up. It clears the
// mark for new input. Call it before each read, to save the system call that would find nothing.
func (s *Socket) TakeInput() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	ready := s.in.ready
	s.in.ready = false
	return ready || s.hungUp
}

// ExpectInput marks the socket as readable, so that the next TakeInput returns true. It must follow a read that has filled its buffer,
// because the remaining input causes no event.
func (s *Socket) ExpectInput() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.in.ready = true
}

// Park arranges one call of resume: by a loop when input arrives, or in a new goroutine when the socket is closed or its read deadline
// passes. If one of these has already happened, Park returns false, and the caller must read again.
func (s *Socket) Park(resume func()) bool { return s.park(&s.in, resume) }

func (s *Socket) park(d *direction, resume func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.ready || d.expired || s.closed {
		return false
	}
	d.resume = resume
	return true
}

// LeaveLoop moves the event loop that is running the socket's reader to a new goroutine, so that the reader may block or take long. It
// must precede any such work, and does nothing unless a loop is running the reader.
func (s *Socket) LeaveLoop() {
	if l := s.loop.Load(); l != nil {
		l.leave(s)
	}
}

// FlushAfterTurn lets the loop that is running the socket's reader flush f at the end of its turn, or earlier once fullBatch bytes are
// queued. Outside a loop, it flushes f at once. The reader has queued size bytes on f. The dynamic type of f must be comparable.
func (s *Socket) FlushAfterTurn(f Flusher, size int) {
	if l := s.loop.Load(); l == nil || !l.touch(s, f, size) {
		f.Flush()
	}
}

// Close closes the socket, and wakes its waiting reader and writer. The descriptor is closed only once no call uses it, so that no call
// can reach a later connection with the same descriptor number.
func (s *Socket) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return net.ErrClosed
	}

	s.closed = true
	s.users++
	for _, d := range []*direction{&s.in, &s.out} {
		d.stopTimer()
		d.wake()
	}
	s.mu.Unlock()
	s.release()
	return nil
}

func (s *Socket) release() {
	s.mu.Lock()
	s.users--
	isLast := s.closed && s.users == 0
	s.mu.Unlock()
	if isLast {
		s.group.remove(s)
	}
}

func (d *direction) stopTimer() {
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
}

func (s *Socket) setDeadline(d *direction, t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}

	d.stopTimer()
	d.expired = !t.IsZero() && time.Until(t) <= 0
	if d.expired {
		d.wake()
	} else if !t.IsZero() {
		var timer *time.Timer
		timer = time.AfterFunc(time.Until(t), func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			// The deadline may have changed while this callback waited for the lock, and a replaced timer must not expire the new one.
			if d.timer == timer {
				d.expired = true
				d.wake()
			}
		})
		d.timer = timer
	}
	return nil
}
