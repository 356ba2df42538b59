package memnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/network/neterr"
)

const (
	firstEphemeralPort = 32768
	backlog            = 128 // maximum number of connections waiting for Accept
	dialRetryInterval  = time.Second
)

var (
	errDown             = errors.New("host is down")
	errRefused          = os.NewSyscallError("connect", neterr.ConnRefused)
	errReset            = error(neterr.ConnReset)
	errTimeout          = error(syscall.ETIMEDOUT)
	errAddrInUse        = os.NewSyscallError("bind", neterr.AddrInUse)
	errAddrNotAvailable = os.NewSyscallError("bind", neterr.AddrNotAvailable)
)

// Host is one machine of a Network.
type Host struct {
	net  *Network
	name string
	ip   netip.Addr

	// The network's lock guards the following fields.
	up        bool
	nextPort  uint16
	listeners map[uint16]*listener
	packets   map[uint16]*packetConn
}

func (h *Host) Name() string { return h.name }

// Addr returns the host's IP address joined with a port.
func (h *Host) Addr(port int) string { return net.JoinHostPort(h.ip.String(), strconv.Itoa(port)) }

// Network returns the network of the host.
func (h *Host) Network() *Network { return h.net }

// SetIP replaces the host's IP address. Call it while the host has no sockets.
func (h *Host) SetIP(ip netip.Addr) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	delete(h.net.addrs, h.ip)
	h.ip = ip
	h.net.addrs[ip] = h
}

// Listen listens for streams on an address such as "10.0.0.1:7946" or ":0".
func (h *Host) Listen(addr string) (net.Listener, error) { return h.listen(nil, addr) }

func (h *Host) listen(owner *Process, addr string) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	at, err := h.bind(owner, addr, func(port uint16) bool { return h.listeners[port] != nil })
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: fmt.Errorf("%s: %w", addr, err)}
	}
	l := &listener{host: h, owner: owner, addr: net.TCPAddrFromAddrPort(at)}
	h.listeners[at.Port()] = l
	return l, nil
}

// ListenPacket opens a packet socket. It accepts the same addresses as Listen.
func (h *Host) ListenPacket(addr string) (net.PacketConn, error) { return h.listenPacket(nil, addr) }

func (h *Host) listenPacket(owner *Process, addr string) (net.PacketConn, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	at, err := h.bind(owner, addr, func(port uint16) bool { return h.packets[port] != nil })
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "udp", Err: fmt.Errorf("%s: %w", addr, err)}
	}
	c := &packetConn{host: h, owner: owner, addr: net.UDPAddrFromAddrPort(at)}
	h.packets[at.Port()] = c
	return c, nil
}

// bind resolves a local address and checks that it is free. The caller holds the network's lock.
func (h *Host) bind(owner *Process, addr string, taken func(port uint16) bool) (netip.AddrPort, error) {
	if !h.up || owner.isKilled() {
		return netip.AddrPort{}, errDown
	}
	host, port, err := splitHostPort(addr)
	if err != nil {
		return netip.AddrPort{}, err
	}
	bound := h.ip
	if host != "" && host != h.name {
		ip, err := netip.ParseAddr(host)
		if err != nil {
			return netip.AddrPort{}, err
		}
		switch ip = ip.Unmap(); {
		case ip.IsLoopback():
			bound = ip
		case ip != h.ip && !ip.IsUnspecified():
			return netip.AddrPort{}, errAddrNotAvailable
		}
	}
	if port == 0 {
		port = h.freePort(taken)
	}
	if taken(port) {
		return netip.AddrPort{}, errAddrInUse
	}
	return netip.AddrPortFrom(bound, port), nil
}

func splitHostPort(addr string) (string, uint16, error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	return host, uint16(port), err
}

func (h *Host) freePort(taken func(port uint16) bool) uint16 {
	for {
		port := h.nextPort
		h.nextPort = max(h.nextPort+1, firstEphemeralPort)
		if !taken(port) {
			return port
		}
	}
}

// resolve returns the host and IP address for a remote address. The host is nil if the IP address is unassigned. The caller
// holds the network's lock.
func (h *Host) resolve(addr string) (*Host, netip.AddrPort, error) {
	name, port, err := splitHostPort(addr)
	if err != nil {
		return nil, netip.AddrPort{}, err
	}
	if to := h.net.hosts[name]; to != nil {
		return to, netip.AddrPortFrom(to.ip, port), nil
	}
	ip, err := netip.ParseAddr(name)
	if err != nil {
		return nil, netip.AddrPort{}, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	if ip = ip.Unmap(); ip.IsLoopback() && h.net.addrs[ip] == nil {
		return h, netip.AddrPortFrom(ip, port), nil
	}
	return h.net.addrs[ip], netip.AddrPortFrom(ip, port), nil
}

// Dial connects to a host by name or IP address. It retries an unreachable host until ctx ends or streamTimeout passes.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return h.dial(ctx, nil, addr)
}

func (h *Host) dial(ctx context.Context, owner *Process, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, streamTimeout, errTimeout)
	defer cancel()
	c, err := h.connect(ctx, owner, addr)
	if err != nil {
		failed := &net.OpError{Op: "dial", Net: "tcp", Err: err}
		if at, parse := netip.ParseAddrPort(addr); parse == nil {
			failed.Addr = net.TCPAddrFromAddrPort(at)
		}
		return nil, failed
	}
	return c, nil
}

func (h *Host) connect(ctx context.Context, owner *Process, addr string) (net.Conn, error) {
	for {
		h.net.mu.Lock()
		to, at, err := h.resolve(addr)
		if err == nil && (!h.up || owner.isKilled()) {
			err = errDown
		}
		var arrival time.Time
		if err == nil && to != nil {
			if p := h.net.path(h.name, to.name); !p.ShouldDrop(h.net.rand) {
				arrival = p.ArrivalTime(h.net.rand)
			}
		}
		h.net.mu.Unlock()
		if err != nil {
			return nil, err
		}
		if !arrival.IsZero() {
			if !chans.Sleep(ctx, time.Until(arrival)) {
				return nil, context.Cause(ctx)
			}
			c, replyAt, err := h.handshake(owner, to, at)
			if c != nil || err != nil {
				return awaitReply(ctx, c, replyAt, err)
			}
		}
		if !chans.Sleep(ctx, dialRetryInterval) {
			return nil, context.Cause(ctx)
		}
	}
}

func awaitReply(ctx context.Context, c *conn, arrival time.Time, err error) (net.Conn, error) {
	if !chans.Sleep(ctx, time.Until(arrival)) {
		if c != nil {
			_ = c.Close()
		}
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// handshake delivers a connection attempt and returns the arrival time of the reply. The connection and the error are both
// nil if the attempt is lost.
func (h *Host) handshake(owner *Process, to *Host, at netip.AddrPort) (*conn, time.Time, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if owner.isKilled() {
		return nil, time.Time{}, errDown
	}
	if !n.canReach(h, to) || !n.canReach(to, h) {
		n.path(h.name, to.name).dropped++
		return nil, time.Time{}, nil
	}
	p := n.path(to.name, h.name)
	replyAt := p.ArrivalTime(n.rand)
	l := to.listeners[at.Port()]
	if l == nil || p.resets {
		return nil, replyAt, errRefused
	}
	if len(l.waiting) >= backlog || p.ShouldDrop(n.rand) {
		return nil, time.Time{}, nil
	}
	source := h.ip
	if to == h && at.Addr().IsLoopback() {
		source = at.Addr()
	}
	from := netip.AddrPortFrom(source, h.freePort(func(uint16) bool { return false }))
	s := newStream(n, h, to, net.TCPAddrFromAddrPort(from), l.addr)
	s.ends[0].owner = owner
	s.ends[1].owner = l.owner
	l.waiting = append(l.waiting, s.ends[1])
	l.changed.Broadcast()
	return s.ends[0], replyAt, nil
}

// Streams returns the local and the remote address of each stream that the host has open.
func (h *Host) Streams() (ends [][2]*net.TCPAddr) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for s := range h.net.conns {
		for _, c := range s.ends {
			if c.host == h && !c.isClosedOrFailed() {
				ends = append(ends, [2]*net.TCPAddr{c.local, c.remote})
			}
		}
	}
	return ends
}

// Kill powers the host off. Its sockets disappear, and its peers are not notified.
func (h *Host) Kill() { h.closeSockets(false) }

// Crash kills the host's processes. Its sockets are closed, and its peers receive resets.
func (h *Host) Crash() { h.closeSockets(true) }

func (h *Host) closeSockets(hostStaysUp bool) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	h.up = hostStaysUp
	for s := range n.conns {
		s.closeHost(h, hostStaysUp)
	}
	for _, l := range h.listeners {
		l.closeWithError(errDown)
	}
	for _, c := range h.packets {
		c.closeWithError(errDown)
	}
}

// Start powers the host on after Kill. A peer that writes to one of the host's old streams receives a reset.
func (h *Host) Start() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.up = true
	h.net.resumeStreams()
}
