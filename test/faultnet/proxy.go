package faultnet

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

type proxy struct {
	Addr     string       // the address that clients connect to
	Up, Down *netsim.Link // Up carries data to the target, and Down carries data to the clients

	wg sync.WaitGroup
	mu sync.Mutex
}

// start creates the links and runs serve in a goroutine. When the test ends, it closes socket and waits for the proxy's
// goroutines.
func (p *proxy) start(t *testing.T, addr net.Addr, socket io.Closer, serve func()) {
	p.Addr = addr.String()
	p.Up = netsim.NewLink(1)
	p.Down = netsim.NewLink(2)
	p.wg.Go(serve)
	t.Cleanup(func() {
		socket.Close()
		p.wg.Wait()
	})
}

// TCPProxy forwards TCP connections to a target. It discards data while the Up or Down link is cut, but ignores the links'
// delay and loss. Discarding data corrupts the open streams, so call Reset before restoring a link.
type TCPProxy struct {
	proxy
	conns []net.Conn
}

// StartTCPProxy starts a proxy that runs until the test ends.
func StartTCPProxy(t *testing.T, target string) *TCPProxy {
	t.Helper()
	ln, host := memnet.Listen(t), cmp.Or(memnet.HostOf(t), fakenet.OS)
	p := new(TCPProxy)
	p.start(t, ln.Addr(), ln, func() { p.accept(ln, host, target) })
	return p
}

func (p *TCPProxy) accept(ln net.Listener, host fakenet.Host, target string) {
	defer p.Reset()
	for {
		client, err := ln.Accept()
		if err != nil {
			return
		}
		server, err := host.Dial(context.Background(), target)
		if err != nil {
			client.Close()
			continue
		}
		p.mu.Lock()
		p.conns = append(p.conns, client, server)
		p.mu.Unlock()
		p.wg.Go(func() { copyStream(client, server, p.Up) })
		p.wg.Go(func() { copyStream(server, client, p.Down) })
	}
}

func copyStream(from, to net.Conn, link *netsim.Link) {
	defer from.Close()
	defer to.Close()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if err == nil && !link.IsCut() {
			_, err = to.Write(buf[:n])
		}
		if err != nil {
			return
		}
	}
}

// Reset aborts all open connections with a TCP RST.
func (p *TCPProxy) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.conns {
		memnet.Reset(c)
	}
	p.conns = nil
}

// UDPProxy forwards UDP packets to a target. Like a NAT router, it uses a separate source port for each client.
type UDPProxy struct {
	proxy
	mappings map[netip.AddrPort]net.Conn // sockets to the target, keyed by client address; nil for a blocked client
}

// StartUDPProxy starts a proxy that runs until the test ends.
func StartUDPProxy(t *testing.T, target string) *UDPProxy {
	t.Helper()
	in, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	p := &UDPProxy{mappings: map[netip.AddrPort]net.Conn{}}
	p.start(t, in.LocalAddr(), in, func() { p.forwardUp(in, target) })
	return p
}

const maxDatagram = 2000

func (p *UDPProxy) forwardUp(in *net.UDPConn, target string) {
	defer p.Rebind()
	for {
		buf := make([]byte, maxDatagram)
		n, client, err := in.ReadFromUDPAddrPort(buf)
		if err != nil {
			return
		}
		p.mu.Lock()
		out, known := p.mappings[client]
		if !known {
			out, err = net.Dial("udp", target)
			if err == nil {
				p.mappings[client] = out
				p.wg.Go(func() { p.forwardDown(out, in, client) })
			}
		}
		p.mu.Unlock()
		if out != nil {
			p.Up.Send(func() { _, _ = out.Write(buf[:n]) })
		}
	}
}

func (p *UDPProxy) forwardDown(out net.Conn, in *net.UDPConn, client netip.AddrPort) {
	for {
		buf := make([]byte, maxDatagram)
		n, err := out.Read(buf)
		if err != nil {
			return
		}
		p.Down.Send(func() { _, _ = in.WriteToUDPAddrPort(buf[:n], client) })
	}
}

// SetPath sets the delay and loss of both directions.
func (p *UDPProxy) SetPath(path netsim.Path) {
	p.Up.SetPath(path)
	p.Down.SetPath(path)
}

// Rebind gives every client a new source port.
func (p *UDPProxy) Rebind() { p.closeMappings(false) }

// Block permanently drops all packets to and from the current client addresses. Clients can still get through from a new
// socket.
func (p *UDPProxy) Block() { p.closeMappings(true) }

func (p *UDPProxy) closeMappings(block bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for client, out := range p.mappings {
		if out == nil {
			continue
		}
		out.Close()
		p.mappings[client] = nil
		if !block {
			delete(p.mappings, client)
		}
	}
}
