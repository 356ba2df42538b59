package memnet

import (
	"net"
	"os"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// listener implements net.Listener. The network's lock guards its mutable fields.
type listener struct {
	host    *Host
	owner   *Process // nil if the host itself listens
	addr    *net.TCPAddr
	waiting []*conn
	err     error
	changed chans.Signal
	expired bool
}

// SetDeadline treats every time but the zero time as past, which is enough to interrupt Accept.
func (l *listener) SetDeadline(t time.Time) error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	l.expired = !t.IsZero()
	l.changed.Broadcast()
	return nil
}

func (l *listener) Accept() (net.Conn, error) {
	n := l.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for l.err == nil && len(l.waiting) == 0 && !l.expired {
		n.wait(&l.changed, time.Time{})
	}
	if l.expired {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.addr, Err: os.ErrDeadlineExceeded}
	}
	if l.err != nil {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.addr, Err: l.err}
	}
	c := l.waiting[0]
	l.waiting = l.waiting[1:]
	return c, nil
}

// Close unblocks Accept and resets the connections in the backlog.
func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	return l.close()
}

func (l *listener) close() error {
	if l.err != nil {
		return net.ErrClosed
	}
	for _, c := range l.waiting {
		c.stream.reset(errReset)
		c.closed = true
		c.stream.removeIfClosed()
	}
	l.closeWithError(net.ErrClosed)
	return nil
}

func (l *listener) closeWithError(err error) {
	l.err, l.waiting = err, nil
	delete(l.host.listeners, uint16(l.addr.Port))
	l.changed.Broadcast()
}

func (l *listener) Addr() net.Addr { return l.addr }
