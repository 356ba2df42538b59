package netsim

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// LastMile simulates the network between a server and all its clients, with one setting of delay and loss for all their connections. The
// zero value is a perfect network. It is safe for concurrent use.
type LastMile struct{ path atomic.Pointer[Path] }

// SetPath sets the one-way delay, jitter and loss that both directions share. It also applies to the connections that are already open.
func (m *LastMile) SetPath(p Path) { m.path.Store(&p) }

// Path returns the one-way delay, jitter and loss that both directions share, or the zero Path before the first SetPath.
func (m *LastMile) Path() Path {
	if p := m.path.Load(); p != nil {
		return *p
	}
	return Path{}
}

// Wrap wraps the server's end of a client's connection in a Conn, which applies the last mile's delay and loss to it.
func (m *LastMile) Wrap(nc net.Conn) *Conn { return &Conn{Conn: nc, network: m} }

// Conn delays both directions of a connection. Until the last mile has a delay or loss, the Conn is inactive: it runs no goroutine, and
// its user may read and write the wrapped connection directly. Once it is active, it stays so, because data may be in flight.
//
// A nil Conn is never active, and has no delay or loss.
type Conn struct {
	net.Conn
	network *LastMile
	exempt  atomic.Bool
	relay   atomic.Pointer[relay] // nil while the Conn is inactive

	mu           sync.Mutex
	closed       bool
	receiving    bool // the relay reads the wrapped connection
	readDeadline time.Time
}

// Rewrap returns a new Conn that puts nc behind the same simulated network as c, or nil if c is nil. It leaves c unchanged, and is for a
// caller that replaces c while c is still inactive.
func (c *Conn) Rewrap(nc net.Conn) *Conn {
	if c == nil {
		return nil
	}
	return c.network.Wrap(nc)
}

// Exempt turns the simulated delay and loss off for this connection. It does nothing for a nil Conn.
func (c *Conn) Exempt() {
	if c != nil {
		c.exempt.Store(true)
	}
}

func (c *Conn) path() Path {
	if c == nil || c.exempt.Load() {
		return Path{}
	}
	return c.network.Path()
}

// RoundTrip returns twice the simulated one-way delay, without jitter. It is 0 for a nil or exempt Conn.
func (c *Conn) RoundTrip() time.Duration { return 2 * c.path().Delay }

// LosesMessage decides at random, with the path's loss as the probability, whether an unreliable message is lost. It is for messages that
// do not travel as datagrams, and returns false for a nil or exempt Conn.
func (c *Conn) LosesMessage() bool { return c != nil && c.drawLoss() }

func (c *Conn) drawLoss() bool { return rand.Float64() < c.path().Loss }

// IsActive reports whether the Conn simulates delay or loss, so that all further reads and writes must go through it instead of the
// wrapped connection. It first activates the Conn if the last mile has begun to have either.
func (c *Conn) IsActive() bool { return c != nil && c.activeRelay() != nil }

// activeRelay returns the relay that delays the connection's data, and starts it if the simulated network has begun to have delay or loss.
// It returns nil while the Conn is inactive.
func (c *Conn) activeRelay() *relay {
	if r := c.relay.Load(); r != nil || c.path() == (Path{}) {
		return r
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.relay.Load() == nil && !c.closed {
		c.relay.Store(startRelay(c.Conn, c.path))
	}
	return c.relay.Load()
}

// InFlight returns roughly how many written bytes have yet to reach the wrapped connection.
func (c *Conn) InFlight() int {
	if c == nil || c.relay.Load() == nil {
		return 0
	}
	return c.relay.Load().toClient.bytesInFlight()
}

// startReceiving starts the relay's goroutine that reads the wrapped connection, unless it runs already or c is closed, and moves the read
// deadline to the relay's pipe. Only the reader may call it, because the reader would otherwise compete with the relay for the input.
func (c *Conn) startReceiving(r *relay) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.receiving || c.closed {
		return
	}

	c.receiving = true
	_ = c.Conn.SetReadDeadline(time.Time{})
	_ = r.input.SetReadDeadline(c.readDeadline)
	go r.receive(c.Conn)
}

// AwaitArrival waits for the simulated delay of input that the reader has taken directly from the wrapped connection, and lets the relay
// read all later input. It returns at once if the Conn is inactive. Only the reader may call it, before its first Read of an active Conn.
func (c *Conn) AwaitArrival() {
	r := c.activeRelay()
	if r == nil {
		return
	}

	arrived := make(chan struct{})
	r.toServer.send(func() { close(arrived) })
	c.startReceiving(r) // later input is on its way meanwhile
	<-arrived
}

func (c *Conn) Read(b []byte) (int, error) {
	if r := c.activeRelay(); r != nil {
		c.startReceiving(r)
		return r.input.Read(b)
	}
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.AwaitArrival() // the last mile may have changed during the read
	}
	return n, err
}

func (c *Conn) Write(b []byte) (int, error) { return c.writer().Write(b) }

// SetWriteDeadline limits the wait of Write for space. It does not affect the data in flight.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.writer().SetWriteDeadline(t) }

func (c *Conn) writer() net.Conn {
	if r := c.activeRelay(); r != nil {
		return r.output
	}
	return c.Conn
}

// SetReadDeadline sets the deadline of Read. While c is inactive, the deadline also applies to direct reads of the wrapped connection.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline = t
	if c.receiving {
		return c.relay.Load().input.SetReadDeadline(t)
	}
	return c.Conn.SetReadDeadline(t)
}

// SetDeadline sets the read and write deadlines.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// CloseWrite half-closes the connection once the data in flight has been delivered, or at once if the Conn is inactive.
func (c *Conn) CloseWrite() error {
	r := c.activeRelay()
	if r == nil {
		return closeWrite(c.Conn)
	}
	r.halfClosed.Store(true)
	return r.output.Close()
}

// Close interrupts reads and writes at once, and returns without waiting. The wrapped connection closes after the data in flight has been
// delivered or has timed out, or at once if the Conn is inactive. A second Close returns net.ErrClosed.
func (c *Conn) Close() error {
	c.mu.Lock()
	r := c.relay.Load()
	wasClosed := c.closed
	c.closed = true
	c.mu.Unlock()

	switch {
	case wasClosed:
		return net.ErrClosed
	case r == nil:
		return c.Conn.Close()
	}
	r.close()
	return nil
}

// DelayDatagrams returns a function that sends a copy of a datagram across the last mile, and never blocks. The datagrams that are not
// lost reach deliver in order, one at a time.
func (c *Conn) DelayDatagrams(deliver func(datagram []byte)) (send func(datagram []byte)) {
	link := NewLink(rand.Uint64())
	return func(datagram []byte) {
		datagram = bytes.Clone(datagram)
		link.SetPath(c.path())
		link.Send(func() { deliver(datagram) })
	}
}
