package memnet

import (
	"context"
	"net"
)

// Process opens sockets on a host, like the host itself. Kill takes them away, although the goroutines that use them go on.
type Process struct {
	host   *Host
	killed bool // guarded by the network's lock
}

// NewProcess returns a process without sockets.
func (h *Host) NewProcess() *Process { return &Process{host: h} }

func (p *Process) isKilled() bool { return p != nil && p.killed }

// Listen is like [Host.Listen].
func (p *Process) Listen(addr string) (net.Listener, error) { return p.host.listen(p, addr) }

// ListenPacket is like [Host.ListenPacket].
func (p *Process) ListenPacket(addr string) (net.PacketConn, error) {
	return p.host.listenPacket(p, addr)
}

// Dial is like [Host.Dial].
func (p *Process) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return p.host.dial(ctx, p, addr)
}

// Kill closes the process's sockets as a kernel would, so what it has written still arrives. It can open no new ones.
func (p *Process) Kill() {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	p.killed = true
	for _, closeSocket := range p.sockets() {
		closeSocket()
	}
}

// Sockets returns the number of sockets that the process has open.
func (p *Process) Sockets() int {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	return len(p.sockets())
}

// sockets returns a function for each open socket, which closes it. The caller holds the network's lock.
func (p *Process) sockets() (closers []func()) {
	for _, l := range p.host.listeners {
		if l.owner == p {
			closers = append(closers, func() { _ = l.close() })
		}
	}
	for _, c := range p.host.packets {
		if c.owner == p {
			closers = append(closers, func() { c.closeWithError(net.ErrClosed) })
		}
	}
	for s := range p.host.net.conns {
		for _, c := range s.ends {
			if c.owner == p && !c.closed {
				closers = append(closers, func() { _ = c.close() })
			}
		}
	}
	return closers
}
