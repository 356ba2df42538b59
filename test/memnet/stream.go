package memnet

import (
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/network/neterr"
)

const (
	windowSize     = 256 << 10 // maximum number of unread bytes per direction
	maxSegmentSize = 64 << 10  // largest chunk that is delivered at once, in bytes
)

// stream is a connection between two hosts.
type stream struct {
	net      *Network
	from, to *Host
	ends     [2]*conn // the dialer's end, then the listener's
}

// chunk is stream data in flight, or the end-of-stream marker.
type chunk struct {
	data    []byte
	fin     bool
	at      time.Time
	blocked bool // the receiver is unreachable, so the arrival time is unknown
}

// conn is one end of a stream. The network's lock guards its fields.
type conn struct {
	stream         *stream
	host, peerHost *Host
	owner          *Process // nil if the host itself has opened this end
	peer           *conn
	local, remote  *net.TCPAddr

	in            []chunk // incoming data, in order
	size          int     // total bytes of incoming data
	lastArrival   time.Time
	blockedSince  time.Time // when incoming data became undeliverable, or zero
	closed        bool
	fin           bool // this end has finished writing
	err           error
	changed       chans.Signal
	readDeadline  time.Time
	writeDeadline time.Time
}

func newStream(n *Network, from, to *Host, local, remote *net.TCPAddr) *stream {
	s := &stream{net: n, from: from, to: to}
	a := &conn{stream: s, host: from, peerHost: to, local: local, remote: remote}
	b := &conn{stream: s, host: to, peerHost: from, local: remote, remote: local, peer: a}
	a.peer = b
	s.ends = [2]*conn{a, b}
	n.conns[s] = struct{}{}
	return s
}

// blockInFlight holds back the data that is on its way between the given hosts, until resume is called.
func (s *stream) blockInFlight(from, to string) {
	for _, c := range s.ends {
		if c.peerHost.name != from || c.host.name != to {
			continue
		}
		now := time.Now()
		for i := range c.in {
			if c.in[i].at.After(now) {
				c.in[i].blocked = true
				c.markBlocked(now)
			}
		}
	}
}

// markBlocked records that incoming data is blocked, which starts the sender's timeout.
func (c *conn) markBlocked(now time.Time) {
	if c.blockedSince.IsZero() {
		c.blockedSince = now
		c.peer.changed.Broadcast()
	}
}

// dropBlocked drops the blocked data after its sender has timed out.
func (c *conn) dropBlocked() {
	c.blockedSince = time.Time{}
	c.in = slices.DeleteFunc(c.in, func(p chunk) bool { return p.blocked })
	c.size = 0
	for _, p := range c.in {
		c.size += len(p.data)
	}
}

// resume delivers blocked data if the path is open again. If the receiving end has closed meanwhile, the sender gets a
// reset.
func (s *stream) resume() {
	for _, c := range s.ends {
		isTooLarge := func(p chunk) bool { return p.blocked && !s.net.canCarry(c.peerHost, c.host, len(p.data)) }
		if c.blockedSince.IsZero() || !s.net.canReach(c.peerHost, c.host) || slices.ContainsFunc(c.in, isTooLarge) {
			continue
		}
		c.blockedSince = time.Time{}
		if c.isClosedOrFailed() {
			if s.net.canReach(c.host, c.peerHost) {
				c.peer.fail(errReset)
			}
			continue
		}
		at := s.net.path(c.peerHost.name, c.host.name).ArrivalTime(s.net.rand)
		for i := range c.in {
			if c.in[i].blocked {
				c.in[i].blocked, c.in[i].at = false, at
			}
		}
		c.lastArrival = at
		c.changed.Broadcast()
	}
}

func (s *stream) reset(err error) {
	for _, c := range s.ends {
		c.fail(err)
	}
}

// closeHost closes h's end of the stream. If hostStaysUp is true, only the process died, so a reachable peer receives a
// reset.
func (s *stream) closeHost(h *Host, hostStaysUp bool) {
	for _, c := range s.ends {
		if c.host != h || c.closed {
			continue
		}
		c.closed, c.in, c.size = true, nil, 0
		c.fail(errDown)
		if hostStaysUp && s.net.canReach(c.host, c.peerHost) {
			c.peer.fail(errReset)
		}
	}
	s.removeIfClosed()
}

func (s *stream) removeIfClosed() {
	if s.ends[0].closed && s.ends[1].closed {
		delete(s.net.conns, s)
	}
}

func (c *conn) isClosedOrFailed() bool { return c.closed || c.err != nil }

func (c *conn) fail(err error) {
	if c.err == nil {
		c.err = err
	}
	c.changed.Broadcast()
}

// enqueue queues a chunk for delivery to this end. The caller holds the network's lock.
func (c *conn) enqueue(p chunk) {
	n := c.stream.net
	way := n.path(c.peerHost.name, c.host.name)
	p.at = way.arrivalOf(len(p.data), n.rand)
	if way.ShouldDrop(n.rand) {
		way.dropped++
		p.at = p.at.Add(retransmitDelay + 2*way.Delay)
	}
	if p.at.Before(c.lastArrival) {
		p.at = c.lastArrival
	}
	c.lastArrival = p.at
	p.blocked = !n.canCarry(c.peerHost, c.host, len(p.data))
	if p.blocked {
		way.dropped++
		c.markBlocked(time.Now())
	}
	c.in = append(c.in, p)
	c.size += len(p.data)
	c.changed.Broadcast()
}

// sendTimeout returns the deadline for delivering this end's blocked data, and whether the deadline has passed. It returns
// the zero time if there is no deadline.
func (c *conn) sendTimeout(now time.Time) (time.Time, bool) {
	if c.peer.blockedSince.IsZero() {
		return time.Time{}, false
	}
	until := c.peer.blockedSince.Add(streamTimeout)
	return until, !now.Before(until)
}

// checkState returns an error if a read or write must fail now. Otherwise it returns the time at which to check again. The
// caller holds the network's lock.
func (c *conn) checkState(deadline time.Time) (until time.Time, err error) {
	now := time.Now()
	until, spent := c.sendTimeout(now)
	switch {
	case c.closed && (c.err == nil || c.err == errReset):
		return until, net.ErrClosed
	case c.err != nil:
		return until, c.err
	case !deadline.IsZero() && !now.Before(deadline):
		return until, os.ErrDeadlineExceeded
	case spent:
		c.err = errTimeout
		c.peer.dropBlocked()
		return until, c.err
	}
	return earliest(until, deadline), nil
}

func (c *conn) Read(b []byte) (int, error) {
	n := c.stream.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		if !c.closed && len(c.in) > 0 && c.in[0].arrived() && (c.readDeadline.IsZero() || time.Now().Before(c.readDeadline)) {
			return c.readArrived(b)
		}
		until, err := c.checkState(c.readDeadline)
		if err == nil && len(b) == 0 {
			return 0, nil
		}
		if len(c.in) > 0 && !c.in[0].blocked {
			until = earliest(until, c.in[0].at)
		}
		if err != nil {
			return 0, &net.OpError{Op: "read", Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
		}
		n.wait(&c.changed, until)
	}
}

func (p chunk) arrived() bool { return !p.blocked && !p.at.After(time.Now()) }

// readArrived copies delivered data into b. The caller holds the network's lock and has checked that the first chunk has
// arrived.
func (c *conn) readArrived(b []byte) (int, error) {
	got := 0
	for got < len(b) && len(c.in) > 0 && c.in[0].arrived() {
		p := &c.in[0]
		if p.fin {
			break
		}
		k := copy(b[got:], p.data)
		got, c.size, p.data = got+k, c.size-k, p.data[k:]
		if len(p.data) == 0 {
			c.in = c.in[1:]
		}
	}
	if got == 0 && len(b) > 0 {
		return 0, io.EOF
	}
	c.peer.changed.Broadcast()
	return got, nil
}

// Write blocks while the peer's window is full.
func (c *conn) Write(b []byte) (int, error) {
	n := c.stream.net
	written := 0
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		until, err := c.checkState(c.writeDeadline)
		if err == nil && c.fin {
			err = neterr.BrokenPipe
		}
		for err == nil && written < len(b) && c.peer.size < windowSize {
			k := min(len(b)-written, maxSegmentSize, windowSize-c.peer.size)
			c.sendSegment(b[written : written+k])
			written += k
		}
		if err != nil {
			return written, &net.OpError{Op: "write", Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
		}
		if written == len(b) {
			return written, nil
		}
		if c.err == nil { // a segment of this very write may have caused a reset
			n.wait(&c.changed, until)
		}
	}
}

// sendSegment queues a copy of b for the peer. A closed but reachable peer responds with a reset.
func (c *conn) sendSegment(b []byte) {
	n := c.stream.net
	if n.path(c.host.name, c.peerHost.name).resets {
		c.stream.reset(errReset)
		return
	}
	if !c.peer.isClosedOrFailed() {
		c.peer.enqueue(chunk{data: append([]byte(nil), b...)})
		return
	}
	if n.canReach(c.host, c.peerHost) {
		if n.canReach(c.peerHost, c.host) {
			c.peer.size += len(b) // nobody reads it, so a writer that goes on waits for the reset
			c.resetAfterArrivals()
		}
		return
	}
	c.peer.markBlocked(time.Now())
}

// resetAfterArrivals fails this end with a reset, once the data that is on its way has arrived. A reset takes the same path as that data,
// so it cannot overtake it. The caller holds the network's lock.
func (c *conn) resetAfterArrivals() {
	wait := time.Until(c.lastArrival)
	if wait <= 0 {
		c.fail(errReset)
		return
	}

	time.AfterFunc(wait, func() {
		c.stream.net.mu.Lock()
		defer c.stream.net.mu.Unlock()
		c.fail(errReset)
	})
}

// CloseWrite shuts down the writing side of the connection.
func (c *conn) CloseWrite() error {
	c.stream.net.mu.Lock()
	defer c.stream.net.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	c.sendFIN()
	return nil
}

func (c *conn) sendFIN() {
	if c.fin || c.err != nil {
		return
	}
	c.fin = true
	if !c.peer.isClosedOrFailed() {
		c.peer.enqueue(chunk{fin: true})
	}
}

// Close closes this end. Data that was already written is still delivered.
func (c *conn) Close() error {
	c.stream.net.mu.Lock()
	defer c.stream.net.mu.Unlock()
	return c.close()
}

func (c *conn) close() error {
	if c.closed {
		return net.ErrClosed
	}
	c.sendFIN()
	c.closed, c.in, c.size = true, nil, 0
	c.changed.Broadcast()
	c.peer.changed.Broadcast()
	c.stream.removeIfClosed()
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error      { return c.setDeadlines(t, true, true) }
func (c *conn) SetReadDeadline(t time.Time) error  { return c.setDeadlines(t, true, false) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadlines(t, false, true) }

func (c *conn) setDeadlines(t time.Time, read, write bool) error {
	c.stream.net.mu.Lock()
	defer c.stream.net.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	if read {
		c.readDeadline = t
	}
	if write {
		c.writeDeadline = t
	}
	c.changed.Broadcast()
	return nil
}
