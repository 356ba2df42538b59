package nodeport

import (
	"errors"
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
)

// Conn is an authenticated connection between two nodes.
type Conn struct {
	net.Conn // the TLS connection
	raw      net.Conn
	source   netip.Prefix // of an accepted connection
	port     *Port
	peer     Peer
	evicted  atomic.Bool // closed because too many connections were pending
}

// NetConn returns the TLS connection.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Close closes the connection and removes it from its port.
func (c *Conn) Close() error {
	c.port.untrack(c)
	return c.Conn.Close()
}

// abort removes the connection from its port and closes it without a TLS alert. Unlike Close, it may be called during the handshake.
func (c *Conn) abort() {
	c.port.untrack(c)
	_ = c.raw.Close()
}

var (
	errNotTLS   = &rejection{NotTLS, errors.New("not a TLS handshake")}
	errTooLarge = &rejection{TooLarge, errors.New("handshake exceeds the size limit")}
)

// handshakeGuard wraps the raw connection below TLS. It rejects a handshake larger than maxHandshakeBytes, and an inbound
// connection whose first two bytes are not TLS.
type handshakeGuard struct {
	net.Conn
	inbound  bool
	finished bool
	read     int
}

// NetConn returns the raw connection that the guard wraps.
func (g *handshakeGuard) NetConn() net.Conn { return g.Conn }

// finish turns off the guard's checks after the handshake. It also switches a Link connection to non-blocking writes.
func (g *handshakeGuard) finish(kind Kind) {
	g.finished = true
	if kind == Link {
		g.Conn = pipe.NewConn(g.Conn, pipe.Options{})
	}
}

func (g *handshakeGuard) Read(b []byte) (int, error) {
	n, err := g.Conn.Read(b)
	if g.finished {
		return n, err
	}

	for i, want := range [2]byte{0x16, 0x03} { // every TLS handshake record starts with these bytes
		at := i - g.read
		isInBuffer := at >= 0 && at < n
		if g.inbound && isInBuffer && b[at] != want {
			return 0, errNotTLS
		}
	}
	g.read += n
	if g.read > maxHandshakeBytes {
		return 0, errTooLarge
	}
	return n, err
}
