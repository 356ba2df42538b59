package pipe

import (
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
)

// This file lets 'trunkline dev' put a bad network in front of an open connection. Until that network has a delay or loss, the
// connection keeps its fast path, so that dev runs the same code as a production node.

// Simulate adds the delay and loss of network to the connection. Only the reading goroutine may call it, after any PeekByte, and must then
// set the read deadline again. Until Simulate returns, other goroutines may only call Close.
func (c *Conn) Simulate(network *netsim.LastMile) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.simulated = network.Wrap(c.Conn)
}

// Simulated returns the connection's simulated network, which is nil without Simulate.
func (c *Conn) Simulated() *netsim.Conn { return c.simulated }

// Stream returns the underlying connection, behind its simulated network if it has one.
func (c *Conn) Stream() net.Conn {
	if c.simulated != nil {
		return c.simulated
	}
	return c.Conn
}

// SetReadDeadline sets the deadline of Read and of a Reader.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.Stream().SetReadDeadline(t) }

// usesSocket reports whether reads and writes may use the file descriptor directly: there is one, and no simulated network is active.
func (c *Conn) usesSocket() bool { return c.raw != nil && !c.simulated.IsActive() }
