package loop

import (
	"slices"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	eventsPerTurn = 256
	// fullBatch is the number of queued bytes at which a loop flushes before its turn ends, while they are still in the processor's cache.
	fullBatch = 96 << 10
	// longTurn is the duration that a loop's turn must exceed for the Group to start another loop.
	longTurn = 2 * time.Millisecond
	// shortWait is how long the last loop waits for input before it gives up its processor, and waits on without a timeout.
	shortWait = 10 * time.Millisecond
	// timerSlack is the time by which Linux may prolong a sleep by default.
	timerSlack = 50 * time.Microsecond
)

type event struct {
	socket *Socket
	flags  uint32
}

// turnPlan says whether an event loop, after handling its ready sockets, waits for more input, and whether it first lets input gather.
type turnPlan struct {
	isLast   bool // no other loop runs, so this one waits for the next input
	collects bool // it first lets input gather
}

// loop waits for input, and runs the readers of the ready sockets. One goroutine at a time runs it, and is called its owner.
type loop struct {
	group *Group

	mu      sync.Mutex
	reading *Socket // the socket whose reader the owner is running, or nil
	call    uint64  // changes when a reader starts, and when it loses the loop
	checked uint64  // the value of call at the watchdog's last check
	touched []Flusher
	queued  int // bytes on the touched connections

	// These fields belong to the owner, except while it runs a reader.
	events   [eventsPerTurn]unix.EpollEvent
	ready    []event
	next     int // index into ready
	start    time.Time
	plan     turnPlan
	wasStuck bool // the watchdog has freed the loop in this turn
}

// run is the body of an event loop. In each turn it runs the readers of the ready sockets, flushes the connections that they have written
// to, and polls for more events. It begins with the rest of the current turn, and returns when the loop has ended or has moved to another
// goroutine.
func (l *loop) run() {
	for {
		for l.next < len(l.ready) {
			e := l.ready[l.next]
			l.next++
			if !l.handle(e) {
				return
			}
			if l.queued >= fullBatch {
				l.flushTouched()
			}
		}
		l.flushTouched()

		l.pace()
		n := l.poll()
		if n == 0 {
			return
		}

		clear(l.ready)
		l.start = time.Now()
		l.next = 0
		l.wasStuck = false
		l.ready, l.plan = l.group.beginTurn(l.events[:n], l.ready[:0], l.start)
	}
}

// handle applies an epoll event to its socket, and runs the socket's reader if that is parked. It uses a new goroutine for the reader if
// the watchdog has already found a stuck reader in this turn. It reports whether the calling goroutine still owns the loop.
func (l *loop) handle(e event) bool {
	resume := e.socket.notify(e.flags)
	if resume == nil {
		return true
	}
	if l.wasStuck { // the other readers may need the same lock
		go resume()
		return true
	}

	l.mu.Lock()
	l.call++
	l.reading = e.socket
	call := l.call
	l.mu.Unlock()
	e.socket.loop.Store(l)

	resume()

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.call != call {
		// The reader has lost the loop while it ran, and leaveLocked has started another goroutine as the owner.
		return false
	}
	l.reading = nil
	return true
}

// leave continues the event loop in a new goroutine if the loop is running the reader of s, so that this reader may block. Otherwise it
// does nothing.
func (l *loop) leave(s *Socket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reading == s {
		l.leaveLocked()
	}
}

func (l *loop) leaveIfStuck() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reading != nil && l.call == l.checked {
		l.wasStuck = true
		l.leaveLocked()
	}
	l.checked = l.call
}

func (l *loop) leaveLocked() {
	l.call++
	l.reading = nil
	go l.run()
}

// touch adds f once to the connections to flush at the end of the turn, adds size to the turn's queued bytes, and returns true. Unless the
// loop is running the reader of s, it does nothing and returns false.
func (l *loop) touch(s *Socket, f Flusher, size int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reading != s {
		return false
	}
	l.queued += size
	if !slices.Contains(l.touched, f) {
		l.touched = append(l.touched, f)
	}
	return true
}

// flushTouched flushes the connections to which this turn's readers have queued messages. It needs no lock, because no reader runs.
func (l *loop) flushTouched() {
	for _, f := range l.touched {
		l.flush(f)
	}
	clear(l.touched)
	l.touched = l.touched[:0]
	l.queued = 0
}

func (l *loop) flush(f Flusher) {
	defer func() {
		if p := recover(); p != nil {
			l.group.cfg.OnPanic(p)
		}
	}()
	f.Flush()
}

// pace starts another event loop if the last turn has taken longer than longTurn. If the turn was short, many sockets are active and no
// other loop runs, it sleeps for the rest of collectFor, so that more input gathers. Replies are not delayed, because other goroutines
// read the tunnels and links.
func (l *loop) pace() {
	if len(l.ready) == 0 {
		return
	}
	took := time.Since(l.start)
	switch left := collectFor - timerSlack - took; {
	case took > longTurn:
		l.plan.isLast = false
		l.group.grow()
	case l.plan.isLast && l.plan.collects && left > 0 && len(l.ready) < eventsPerTurn:
		l.nap(left)
	}
}

func (l *loop) nap(d time.Duration) {
	length := unix.NsecToTimespec(int64(d))
	if l.group.cfg.KeepsProcessor {
		_, _, _ = syscall.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&length)), 0, 0)
	} else {
		_ = unix.Nanosleep(&length, nil)
	}
}

// poll waits for epoll events, stores them in l.events, and returns their number. Only the last loop blocks, first for shortWait, and then
// without a timeout, with the Group marked as sleeping. Any other loop that finds no events ends, and poll then returns 0.
func (l *loop) poll() (n int) {
	if !l.plan.isLast {
		if n = l.wait(0); n > 0 {
			return n
		}
		if l.group.retire(l) {
			return 0
		}
	}

	if n = l.wait(shortWait); n > 0 {
		return n
	}

	l.group.sleep()
	for n <= 0 {
		n, _ = unix.EpollWait(l.group.epoll, l.events[:], -1) // only a signal can make it fail
	}
	return n
}

// wait waits up to timeout for epoll events, and returns their number. When Go needs the processor, as for a garbage collection, its signal
// interrupts the system call, and wait then tries again with half the timeout.
func (l *loop) wait(timeout time.Duration) int {
	for {
		if n, err := l.waitOnce(int(timeout.Milliseconds())); err == nil {
			return n
		}
		timeout /= 2 // or Go's signal, which comes every 10 ms, could keep the wait from ever ending
	}
}

// waitOnce makes one epoll call that waits up to millis for events, and returns their number. With Config.KeepsProcessor it bypasses Go's
// scheduler. It must not be inlined, because the start of a function is where Go can preempt a goroutine.
//
//go:noinline
func (l *loop) waitOnce(millis int) (int, error) {
	if !l.group.cfg.KeepsProcessor {
		return unix.EpollWait(l.group.epoll, l.events[:], millis)
	}
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.group.epoll), uintptr(unsafe.Pointer(&l.events)), eventsPerTurn, uintptr(millis), 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
