package clustertest

import (
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"
)

const (
	window  = 256 << 10 // limit of unread bytes per direction
	segment = 64 << 10  // largest chunk that is delivered at once, in bytes
)

// stream is a connection between two hosts.
type stream struct {
	net      *Network
	from, to *Host
	ends     [2]*conn // the dialer's end, then the listener's
}

// chunk is stream data in flight, or the end-of-stream marker.
type chunk struct {
	data []byte
	fin  bool
	at   time.Time
	held bool // blocked by a cut, so the arrival time is unknown
}

// conn is one end of a stream. The network's lock guards its fields.
type conn struct {
	stream         *stream
	host, peerHost *Host
	peer           *conn
	local, remote  *net.TCPAddr

	in      []chunk // incoming data, in order
	size    int     // total bytes of incoming data
	last    time.Time
	held    time.Time // when a cut first blocked incoming data, or zero
	closed  bool
	fin     bool // this end has finished writing
	err     error
	changed signal
	read    time.Time
	write   time.Time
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

// hold blocks the data in flight in a direction that was just cut.
func (s *stream) hold(from, to string) {
	for _, c := range s.ends {
		if c.peerHost.name != from || c.host.name != to {
			continue
		}
		now := time.Now()
		for i := range c.in {
			if c.in[i].at.After(now) {
				c.in[i].held = true
				c.stall(now)
			}
		}
	}
}

// stall records that incoming data is blocked, which starts the sender's timeout.
func (c *conn) stall(now time.Time) {
	if c.held.IsZero() {
		c.held = now
		c.peer.changed.fire()
	}
}

// dropBlocked drops the blocked data after its sender has timed out.
func (c *conn) dropBlocked() {
	c.held = time.Time{}
	c.in = slices.DeleteFunc(c.in, func(p chunk) bool { return p.held })
	c.size = 0
	for _, p := range c.in {
		c.size += len(p.data)
	}
}

// release delivers blocked data whose path is open again. If the receiving end has closed meanwhile, the sender gets a
// reset.
func (s *stream) release() {
	for _, c := range s.ends {
		if c.held.IsZero() || !s.net.reaches(c.peerHost, c.host) {
			continue
		}
		c.held = time.Time{}
		if c.gone() {
			if s.net.reaches(c.host, c.peerHost) {
				c.peer.fail(errReset)
			}
			continue
		}
		at := s.net.path(c.peerHost.name, c.host.name).ArrivalTime(s.net.rand)
		for i := range c.in {
			if c.in[i].held {
				c.in[i].held, c.in[i].at = false, at
			}
		}
		c.last = at
		c.changed.fire()
	}
}

func (s *stream) reset(err error) {
	for _, c := range s.ends {
		c.fail(err)
	}
}

// closeHost closes h's end of the stream. If kernel is true, only the process died, so a reachable peer receives a reset.
func (s *stream) closeHost(h *Host, kernel bool) {
	for _, c := range s.ends {
		if c.host != h || c.closed {
			continue
		}
		c.closed, c.in, c.size = true, nil, 0
		c.fail(errDown)
		if kernel && s.net.reaches(c.host, c.peerHost) {
			c.peer.fail(errReset)
		}
	}
	s.forget()
}

// forget removes the stream from the network once both ends are closed.
func (s *stream) forget() {
	if s.ends[0].closed && s.ends[1].closed {
		delete(s.net.conns, s)
	}
}

func (c *conn) gone() bool { return c.closed || c.err != nil }

func (c *conn) fail(err error) {
	if c.err == nil {
		c.err = err
	}
	c.changed.fire()
}

// send queues a chunk for delivery to this end. The caller holds the lock.
func (c *conn) send(p chunk) {
	n := c.stream.net
	way := n.path(c.peerHost.name, c.host.name)
	p.at = way.ArrivalTime(n.rand)
	if way.ShouldDrop(n.rand) {
		p.at = p.at.Add(retransmit + 2*way.Delay)
	}
	if p.at.Before(c.last) {
		p.at = c.last
	}
	c.last = p.at
	if p.held = !n.reaches(c.peerHost, c.host); p.held {
		c.stall(time.Now())
	}
	c.in = append(c.in, p)
	c.size += len(p.data)
	c.changed.fire()
}

// timedOut returns the time at which the stream breaks because this end's outgoing data is blocked. It also reports whether
// that time has passed.
func (c *conn) timedOut(now time.Time) (time.Time, bool) {
	if c.peer.held.IsZero() || c.stream.net.Timeout <= 0 {
		return time.Time{}, false
	}
	until := c.peer.held.Add(c.stream.net.Timeout)
	return until, !now.Before(until)
}

// checkState returns an error if a read or write must fail now. Otherwise it returns the time at which to check again. The
// caller holds the network's lock.
func (c *conn) checkState(deadline time.Time) (until time.Time, err error) {
	now := time.Now()
	until, spent := c.timedOut(now)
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
	for {
		n.mu.Lock()
		if !c.closed && len(c.in) > 0 && c.in[0].arrived() && (c.read.IsZero() || time.Now().Before(c.read)) {
			got, err := c.take(b)
			n.mu.Unlock()
			return got, err
		}
		until, err := c.checkState(c.read)
		if err == nil && len(b) == 0 {
			n.mu.Unlock()
			return 0, nil
		}
		if len(c.in) > 0 && !c.in[0].held {
			until = earliest(until, c.in[0].at)
		}
		changed := c.changed.wait()
		n.mu.Unlock()
		if err != nil {
			return 0, &net.OpError{Op: "read", Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
		}
		await(changed, until)
	}
}

func (p chunk) arrived() bool { return !p.held && !p.at.After(time.Now()) }

// take copies delivered data into b. The caller holds the lock and has checked that the first chunk has arrived.
func (c *conn) take(b []byte) (int, error) {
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
	c.peer.changed.fire()
	return got, nil
}

// Write blocks while the peer's window is full.
func (c *conn) Write(b []byte) (int, error) {
	n := c.stream.net
	written := 0
	for {
		n.mu.Lock()
		until, err := c.checkState(c.write)
		if err == nil && c.fin {
			err = syscall.EPIPE
		}
		for err == nil && written < len(b) && c.peer.size < window {
			k := min(len(b)-written, segment, window-c.peer.size)
			c.push(b[written : written+k])
			written += k
		}
		changed := c.changed.wait()
		n.mu.Unlock()
		if err != nil {
			return written, &net.OpError{Op: "write", Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
		}
		if written == len(b) {
			return written, nil
		}
		await(changed, until)
	}
}

// push sends one segment. A closed but reachable peer responds with a reset.
func (c *conn) push(b []byte) {
	n := c.stream.net
	if !c.peer.gone() {
		c.peer.send(chunk{data: append([]byte(nil), b...)})
		return
	}
	if n.reaches(c.host, c.peerHost) {
		if n.reaches(c.peerHost, c.host) {
			c.fail(errReset)
		}
		return
	}
	c.peer.stall(time.Now())
}

// CloseWrite shuts down the writing side of the connection.
func (c *conn) CloseWrite() error {
	c.stream.net.mu.Lock()
	defer c.stream.net.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	c.finish()
	return nil
}

func (c *conn) finish() {
	if c.fin || c.err != nil {
		return
	}
	c.fin = true
	if !c.peer.gone() {
		c.peer.send(chunk{fin: true})
	}
}

// Close closes this end. Data that was already written is still delivered.
func (c *conn) Close() error {
	c.stream.net.mu.Lock()
	defer c.stream.net.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	c.finish()
	c.closed, c.in, c.size = true, nil, 0
	c.changed.fire()
	c.peer.changed.fire()
	c.stream.forget()
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error      { return c.deadlines(t, true, true) }
func (c *conn) SetReadDeadline(t time.Time) error  { return c.deadlines(t, true, false) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.deadlines(t, false, true) }

func (c *conn) deadlines(t time.Time, read, write bool) error {
	c.stream.net.mu.Lock()
	defer c.stream.net.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	if read {
		c.read = t
	}
	if write {
		c.write = t
	}
	c.changed.fire()
	return nil
}
