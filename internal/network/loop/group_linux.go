package loop

import (
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// watchInterval is the time between two of the watchdog's checks for a stuck loop. A reader that blocks without notice holds its loop up
// for at most twice that.
const watchInterval = 5 * time.Millisecond

// Group is a set of sockets and the loops that serve them. All loops take their events from one epoll instance, so a socket belongs to
// no loop in particular. It is safe for concurrent use.
type Group struct {
	cfg  Config
	done sync.WaitGroup // counts the loops and the watchdog

	mu       sync.Mutex
	epoll    int       // valid while loops is not empty
	bell     int       // an eventfd in epoll, for Delay and Close
	sockets  []*Socket // by descriptor
	loops    []*loop
	activity activityMeter
	watched  bool // the watchdog runs
	sleeping bool // the last loop waits without a timeout
	closed   bool
	rungAt   time.Time     // when Delay wrote to the eventfd; zero once a loop has received that event
	answered time.Duration // how long the last such event waited for a loop
}

// NewGroup returns an empty Group. It starts no goroutine before the first Adopt.
func NewGroup(cfg Config) *Group { return &Group{cfg: cfg} }

// Adopt moves c's socket into the Group, closes c, and returns the Socket that replaces it. Nothing else may use c meanwhile. If the Group
// is closed, or the process has no descriptor left, Adopt returns nil and c stays as it is.
//
// The socket has to leave Go's poller, or each input would wake that poller too. Only closing its descriptor achieves this, so Adopt
// keeps a duplicate.
func (g *Group) Adopt(c *net.TCPConn) *Socket {
	fd, err := duplicate(c)
	if err != nil {
		return nil
	}

	s := newSocket(fd, c)
	s.group = g
	if g.add(s) != nil {
		_ = unix.Close(fd)
		return nil
	}
	_ = c.Close()
	return s
}

func duplicate(c *net.TCPConn) (fd int, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	closed := raw.Control(func(original uintptr) { fd, err = unix.FcntlInt(original, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, errors.Join(closed, err)
}

func (g *Group) add(s *Socket) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return net.ErrClosed
	}

	if len(g.loops) == 0 {
		if err := g.openLocked(); err != nil {
			return err
		}
	}

	if err := g.register(int(s.fd), unix.EPOLLIN|unix.EPOLLOUT|unix.EPOLLRDHUP); err != nil {
		return err
	}
	if missing := int(s.fd) + 1 - len(g.sockets); missing > 0 {
		g.sockets = append(g.sockets, make([]*Socket, missing)...)
	}
	g.sockets[s.fd] = s
	return nil
}

// remove deletes a socket from the Group and closes its descriptor, which also ends its registration with epoll.
func (g *Group) remove(s *Socket) {
	g.mu.Lock()
	g.sockets[s.fd] = nil
	g.mu.Unlock()
	_ = unix.Close(int(s.fd))
}

func (g *Group) register(fd int, events uint32) error {
	return unix.EpollCtl(g.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: events | unix.EPOLLET, Fd: int32(fd)})
}

func (g *Group) openLocked() (err error) {
	g.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	g.bell, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err == nil {
		err = g.register(g.bell, unix.EPOLLIN)
	}
	if err != nil {
		g.closeDescriptors()
		return err
	}

	g.startLoopLocked()
	return nil
}

func (g *Group) closeDescriptors() {
	_ = unix.Close(g.bell)
	_ = unix.Close(g.epoll)
}

func (g *Group) startLoopLocked() {
	l := &loop{group: g}
	g.loops = append(g.loops, l)
	g.done.Add(1)
	go l.run()
}

// grow starts another event loop, unless the Group is closed or already has Config.MaxLoops.
func (g *Group) grow() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.loops) < g.cfg.MaxLoops && !g.closed {
		g.startLoopLocked()
	}
}

// retire removes a loop that has found no work and returns true, or returns false for the last loop, which stays until Close. Removing the
// last loop also closes the Group's epoll instance and eventfd.
func (g *Group) retire(l *loop) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.loops) == 1 && !g.closed {
		return false
	}

	g.loops = slices.DeleteFunc(g.loops, func(other *loop) bool { return other == l })
	if len(g.loops) == 0 {
		g.closeDescriptors()
	}
	g.done.Done()
	return true
}

// beginTurn maps a batch of epoll events to their sockets, counts those as active, and returns them with the plan for what the loop does
// after handling them. It starts the watchdog if any socket is ready, and completes the measurement of Delay if the eventfd has an event.
// A descriptor may by now belong to another socket, whose reader then finds nothing.
func (g *Group) beginTurn(events []unix.EpollEvent, ready []event, now time.Time) (_ []event, plan turnPlan) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.activity.advance(now)
	for _, e := range events {
		if int(e.Fd) == g.bell {
			g.hearBellLocked(now)
		} else if s := g.sockets[e.Fd]; s != nil {
			g.activity.count(&s.lastPeriod)
			ready = append(ready, event{s, e.Events})
		}
	}

	if len(ready) > 0 {
		g.sleeping = false
		g.watchLocked()
	}
	return ready, turnPlan{isLast: len(g.loops) == 1 && !g.closed, collects: g.activity.hasMany}
}

// Delay returns how long input waits for a loop. It sends an event through the same epoll queue, and returns the delay of the previous such
// event. While that one is still waiting, it returns its age and sends none. It returns 0 if the loops sleep, or if there are none.
func (g *Group) Delay() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case len(g.loops) == 0 || g.sleeping:
		return 0
	case !g.rungAt.IsZero():
		return time.Since(g.rungAt)
	}

	g.rungAt = time.Now()
	g.ring()
	return g.answered
}

// ring wakes a loop with an event on the eventfd. Nobody needs to read its counter, because each write triggers a new edge.
func (g *Group) ring() { _, _ = unix.Write(g.bell, []byte{1, 0, 0, 0, 0, 0, 0, 0}) }

func (g *Group) hearBellLocked(now time.Time) {
	if !g.rungAt.IsZero() {
		g.answered = max(now.Sub(g.rungAt), 0)
		g.rungAt = time.Time{}
	}
}

// sleep records that the last loop is about to wait without a timeout. Delay then returns 0, and the watchdog can end.
func (g *Group) sleep() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sleeping = true
	g.answered = 0
}

func (g *Group) watchLocked() {
	if g.watched {
		return
	}
	g.watched = true
	g.done.Go(func() {
		for g.checkLoops() {
			time.Sleep(watchInterval)
		}
	})
}

// checkLoops is one check of the watchdog. It hands each loop to a new goroutine if its current reader was already running at the last
// check. It returns false, which ends the watchdog, if there is no loop or the last one sleeps.
func (g *Group) checkLoops() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.loops {
		l.leaveIfStuck()
	}
	g.watched = len(g.loops) > 0 && !g.sleeping
	return g.watched
}

// Close makes Adopt fail from now on, wakes the loops so that they end, and waits for them and the watchdog. It closes no socket, so call
// it after closing the sockets, and after their readers have ended.
func (g *Group) Close() {
	g.mu.Lock()
	g.closed = true
	if len(g.loops) > 0 {
		g.ring()
	}
	g.mu.Unlock()
	g.done.Wait()
}
