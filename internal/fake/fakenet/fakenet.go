// Package fakenet lets a test run a whole node and its backends on a network in memory, and therefore in fake time. The network passes
// through the context of server.Serve or Backend.Run, so that no API shows it. The package also keeps a test in fake time from
// dialing a real socket. It has no goroutines.
package fakenet

import (
	"context"
	"net"
)

// Host opens the sockets of one machine. Package memnet has an implementation.
type Host interface {
	Listen(addr string) (net.Listener, error)
	ListenPacket(addr string) (net.PacketConn, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

type hostKey struct{}

// WithHost returns a context that carries host, so that a node or a backend that runs with it opens its sockets there.
func WithHost(ctx context.Context, host Host) context.Context {
	return context.WithValue(ctx, hostKey{}, host)
}

// HostOf returns the Host that WithHost has put in a context, or nil if there is none, which stands for the operating system.
func HostOf(ctx context.Context) Host {
	host, _ := ctx.Value(hostKey{}).(Host)
	return host
}

// OS is the Host that opens real sockets, with the defaults of package net.
var OS Host = osHost{}

type osHost struct{}

func (osHost) Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }

func (osHost) ListenPacket(addr string) (net.PacketConn, error) { return net.ListenPacket("udp", addr) }

func (osHost) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return Dialer(0).DialContext(ctx, "tcp", addr)
}
