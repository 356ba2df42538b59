package clustertest

import (
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
)

// listener implements net.Listener. The network's lock guards its mutable fields.
type listener struct {
	host    *Host
	addr    *net.TCPAddr
	waiting []*conn
	err     error
	changed chans.Signal
}

func (l *listener) Accept() (net.Conn, error) {
	n := l.host.net
	for {
		n.mu.Lock()
		if l.err != nil {
			err := l.err
			n.mu.Unlock()
			return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.addr, Err: err}
		}
		if len(l.waiting) > 0 {
			c := l.waiting[0]
			l.waiting = l.waiting[1:]
			n.mu.Unlock()
			return c, nil
		}
		changed := l.changed.Next()
		n.mu.Unlock()
		waitForChange(changed, time.Time{})
	}
}

// Close unblocks Accept and resets the connections in the backlog.
func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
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
