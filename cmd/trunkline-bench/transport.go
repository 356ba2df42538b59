package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/wire"
)

// These names identify the native protocol in TLS and WebSocket handshakes.
const (
	nativeALPN        = "trunkline/1"
	nativeSubprotocol = "trunkline.v1"
)

// transport describes one way in which a benchmark's clients reach a server: how they dial, which protocol they speak, whether they use
// TLS or datagrams, and which baseline server matches.
type transport struct {
	name       string
	dial       func(*target, context.Context) (net.Conn, error)
	baseline   string // protocol of the matching baseline server, or "" if there is none
	tls        bool
	isHathora  bool // whether clients use the Hathora protocol
	unreliable bool // whether messages are sent as datagrams; if so, dial must return a datagramConn
	requests   bool // whether each message is an HTTP request
	http2      bool // whether clients use HTTP/2
	nats       bool // whether clients use the protocol of NATS
}

var transports = []transport{
	{name: "hathora", dial: (*target).dialWebSocket, baseline: "websocket", isHathora: true},
	{name: "hathora-tls", dial: (*target).dialWebSocket, baseline: "websocket", isHathora: true, tls: true},
	{name: "ws", dial: (*target).dialWebSocket, baseline: "websocket"},
	{name: "wss", dial: (*target).dialWebSocket, baseline: "websocket", tls: true},
	{name: "tcp", dial: (*target).dialTCP, baseline: "tcp"},
	{name: "tls", dial: (*target).dialTCP, baseline: "tcp", tls: true},
	{name: "quic", dial: (*target).dialQUIC, baseline: "quic", tls: true},
	{name: "quic-datagrams", dial: (*target).dialQUIC, baseline: "quic", tls: true, unreliable: true},
	{name: "webtransport", dial: (*target).dialWebTransport, tls: true},
	{name: "webtransport-datagrams", dial: (*target).dialWebTransport, tls: true, unreliable: true},
	{name: "udp-datagrams", dial: (*target).dialDTLS, tls: true, unreliable: true},
}

var hathoraTransport = transportNamed("hathora")

func transportNamed(name string) transport {
	return transports[slices.IndexFunc(transports, func(tr transport) bool { return tr.name == name })]
}

// datagramConn is the interface of the stream connections that can also carry datagrams.
type datagramConn interface {
	// datagrams returns a connection that sends and receives each frame as one datagram.
	// Read on that connection returns os.ErrDeadlineExceeded if no datagram arrives within lossTimeout.
	datagrams() net.Conn
}

func transportNames() string {
	var names []string
	for _, tr := range transports {
		names = append(names, tr.name)
	}
	return strings.Join(names, ",")
}

func (f *protocolFlags) transports() []transport {
	return slices.DeleteFunc(slices.Clone(transports), func(tr transport) bool {
		return !slices.Contains(f.Transport, tr.name) && !slices.Contains(f.Transport, "all")
	})
}

// scheme returns the URL scheme for the HTTP API: "https" if the transport uses TLS, and "http" otherwise.
func (tr transport) scheme() string {
	if tr.tls {
		return "https"
	}
	return "http"
}

// checkSize returns an error if a message of size bytes cannot hold the header, or does not fit in one frame of the transport, or exceeds
// 1,000 bytes for datagrams. The benchmark's clients do not fragment messages.
func (tr transport) checkSize(size int) error {
	limit := wire.MaxFragment
	switch {
	case tr.isHathora:
		limit = maxMessage
	case tr.unreliable:
		limit = 1000
	}
	if size < headerSize || size > limit {
		return fmt.Errorf("invalid --size %d: must be between %d and %d for transport %s", size, headerSize, limit, tr.name)
	}
	return nil
}

func (t *target) dialTCP(ctx context.Context) (net.Conn, error) { return t.dialStream(ctx, t.tcpAddr) }

func (t *target) dialClientPort(ctx context.Context) (net.Conn, error) {
	return t.dialStream(ctx, t.clientAddr)
}

// dialStream opens a TCP connection to addr, with TLS if the transport uses it. Closing the connection sends a TCP reset.
func (t *target) dialStream(ctx context.Context, addr string) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: sourceAddr(addr), KeepAlive: -1}
	nc, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	// Make Close send a TCP reset. Otherwise sockets in TIME_WAIT would use up the ports that the next round needs.
	nc.(*net.TCPConn).SetLinger(0)

	if !t.transport.tls {
		return nc, nil
	}
	tc := tls.Client(nc, t.tls)
	if err := tc.HandshakeContext(ctx); err != nil {
		nc.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return tc, nil
}

var dialCount atomic.Uint32

// sourceAddr returns the local address for dialing remote. For a loopback remote on Linux, it returns the next of 250 loopback addresses,
// because each has only about 28,000 ephemeral ports. Otherwise it returns nil, to let the kernel choose.
func sourceAddr(remote string) net.Addr {
	if runtime.GOOS != "linux" || !strings.HasPrefix(remote, "127.") {
		return nil
	}
	return &net.TCPAddr{IP: net.IPv4(127, 64, 0, byte(1+dialCount.Add(1)%250))}
}
