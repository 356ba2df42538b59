package memnet

import (
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	maxPacket        = 65507
	maxQueuedPackets = 1024 // maximum number of in-flight or unread packets per socket
)

type packet struct {
	data []byte
	from *net.UDPAddr
	at   time.Time
}

// packetConn implements net.PacketConn. The network's lock guards its mutable fields.
type packetConn struct {
	host         *Host
	owner        *Process // nil if the host itself listens
	addr         *net.UDPAddr
	in           []packet // sorted by arrival time
	err          error
	changed      chans.Signal
	readDeadline time.Time
}

// ReadFrom waits for a packet and truncates it to len(b).
func (c *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		now := time.Now()
		err := c.err
		if err == nil && !c.readDeadline.IsZero() && !now.Before(c.readDeadline) {
			err = os.ErrDeadlineExceeded
		}
		if err != nil {
			return 0, nil, &net.OpError{Op: "read", Net: "udp", Source: c.addr, Err: err}
		}
		until := c.readDeadline
		if len(c.in) > 0 {
			p := c.in[0]
			if !p.at.After(now) {
				c.in = c.in[1:]
				return copy(b, p.data), p.from, nil
			}
			until = earliest(until, p.at)
		}
		n.wait(&c.changed, until)
	}
}

// WriteTo sends a packet without blocking. It does not report packet loss.
func (c *packetConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	to, at, err := c.host.resolve(addr.String())
	switch {
	case c.err != nil:
		err = c.err
	case len(b) > maxPacket:
		err = os.NewSyscallError("sendto", syscall.EMSGSIZE)
	}
	if err != nil {
		return 0, &net.OpError{Op: "write", Net: "udp", Source: c.addr, Addr: addr, Err: err}
	}
	if to == nil {
		return len(b), nil
	}
	way := n.path(c.host.name, to.name)
	there := to.packets[at.Port()]
	isDropped := !n.canCarry(c.host, to, len(b)) || way.ShouldDrop(n.rand)
	if isDropped {
		way.dropped++
	}
	if isDropped || there == nil || len(there.in) >= maxQueuedPackets {
		way.traffic.Lost++
		return len(b), nil
	}
	way.traffic.Packets++
	there.enqueue(packet{append([]byte(nil), b...), c.addr, way.arrivalOf(len(b), n.rand)})
	return len(b), nil
}

// enqueue inserts p into c.in, keeping the queue sorted by arrival time.
func (c *packetConn) enqueue(p packet) {
	i, _ := slices.BinarySearchFunc(c.in, p, func(a, b packet) int {
		if a.at.After(b.at) {
			return 1
		}
		return -1
	})
	c.in = slices.Insert(c.in, i, p)
	c.changed.Broadcast()
}

// Close closes the socket. Packets that were already sent are still delivered.
func (c *packetConn) Close() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.err != nil {
		return net.ErrClosed
	}
	c.closeWithError(net.ErrClosed)
	return nil
}

func (c *packetConn) closeWithError(err error) {
	c.err, c.in = err, nil
	delete(c.host.packets, uint16(c.addr.Port))
	c.changed.Broadcast()
}

func (c *packetConn) LocalAddr() net.Addr { return c.addr }

// SetDeadline sets only the read deadline, because writes never block.
func (c *packetConn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }

func (c *packetConn) SetReadDeadline(t time.Time) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.err != nil {
		return net.ErrClosed
	}
	c.readDeadline = t
	c.changed.Broadcast()
	return nil
}

func (c *packetConn) SetWriteDeadline(time.Time) error { return nil }
