package quicport

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/quic-go/quic-go"
	"golang.org/x/time/rate"

	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/internal/base/panics"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/internal/network/quicsize"
)

// Native is the ALPN name of the native protocol.
const Native = "trunkline/1"

// idleTimeout is how long the port keeps a connection open without receiving a packet.
const idleTimeout = 45 * time.Second

// Application error codes with which the node closes a QUIC connection.
const (
	codeDone          = 0 // the session has ended; a Close frame carries the reason, if any
	codeStreamTimeout = 1 // the client did not open a stream in time
)

// Config holds the keys and limits of a Port.
type Config struct {
	// TokenKey protects address tokens, and must be the same on every node. ResetKey protects stateless resets, and must
	// stay the same across restarts.
	TokenKey, ResetKey [32]byte
	// Node is the name of this node. It is mixed into the stateless reset key, so that nodes cannot reset each other's
	// connections.
	Node string
	// Handshake is how long a client has to complete the TLS handshake and open its first stream.
	Handshake time.Duration
	// MaxHalfOpen is the maximum number of unfinished handshakes. One address is limited to a third of that number, and one
	// network to half.
	MaxHalfOpen int
	// UnvalidatedPerSecond is how many clients per second the port accepts without address validation. Further clients must
	// first answer a Retry packet.
	UnvalidatedPerSecond int
	// Window is the maximum receive window per client, in bytes.
	Window int
}

// Default returns the default configuration, without keys.
func Default() Config {
	return Config{
		Handshake:            10 * time.Second,
		MaxHalfOpen:          2_000,
		UnvalidatedPerSecond: 100,
		Window:               512 << 10,
	}
}

// Deps holds the dependencies of a Port.
type Deps struct {
	// TLS is the server's TLS configuration. The port uses a copy with NextProtos replaced.
	TLS *tls.Config
	// ServeNative serves a native client, and may return before the session ends. The session must close the stream.
	ServeNative func(ctx context.Context, s *Stream)
	// Handlers maps additional ALPN protocols to their handlers.
	Handlers map[string]Handler
	// OnPanic receives the value of a recovered panic, before the port closes that connection. If it is nil, the panic continues.
	OnPanic func(p any)
}

// Handler serves a connection of a non-native protocol until the connection ends. It must call [CompleteHandshake] once the
// client has opened a stream.
//
// A Handler starts before the TLS handshake is complete, so that it can speak first. Until a stream arrives, the client's address may be
// forged, and only the protocol is known of the TLS state.
type Handler = func(ctx context.Context, c *quic.Conn)

// Port accepts QUIC connections from UDP sockets.
type Port struct {
	cfg        Config
	deps       Deps
	tls        *tls.Config
	quic       *quic.Config
	rate       *rate.Limiter
	handshakes handshakeLimiter
	windows    windowLimiter
	count      metrics.QUIC
}

// New validates cfg and d, and returns a Port with its TLS and QUIC settings. The port accepts no client before Serve.
func New(cfg Config, d Deps) (*Port, error) {
	switch {
	case d.TLS == nil || d.ServeNative == nil:
		return nil, errors.New("quicport: Deps needs TLS and ServeNative")
	case cfg.Handshake <= 0 || cfg.MaxHalfOpen <= 0 || cfg.Window <= 0:
		return nil, errors.New("quicport: Config.Handshake, MaxHalfOpen and Window must be positive")
	}

	// Build the port, with a limiter of twice UnvalidatedPerSecond, because it counts packets and a post-quantum ClientHello spans two.
	p := &Port{cfg: cfg, deps: d, tls: d.TLS.Clone(), rate: rate.NewLimiter(rate.Limit(2*cfg.UnvalidatedPerSecond), 2*cfg.UnvalidatedPerSecond)}
	p.handshakes.byPrefix = make(map[netip.Prefix]int)
	p.tls.MinVersion = tls.VersionTLS13
	p.tls.NextProtos = append([]string{Native}, slices.Sorted(maps.Keys(d.Handlers))...)

	window := uint64(cfg.Window)
	p.quic = &quic.Config{
		HandshakeIdleTimeout: cfg.Handshake / 2, // quic-go allows twice this time for the whole handshake
		MaxIdleTimeout:       idleTimeout,
		InitialPacketSize:    quicsize.InitialPacket,

		InitialStreamReceiveWindow: min(window, 64<<10), InitialConnectionReceiveWindow: min(window, 96<<10),
		MaxStreamReceiveWindow: window, MaxConnectionReceiveWindow: window,
		AllowConnectionWindowIncrease: p.windows.allowIncrease,
		MaxIncomingStreams:            4, MaxIncomingUniStreams: 4,
		// Keep counting finished streams against the limits, because webtransport-go may retain their memory. The HTTP/3
		// server explicitly releases the streams that it handles.
		RequireStreamCreditRelease: true,

		EnableDatagrams: true, EnableStreamResetPartialDelivery: true, // browsers require both for WebTransport
	}
	return p, nil
}

// Serve accepts QUIC connections on the socket and serves each in its own goroutine, until ctx is done or accepting fails. It then closes
// the connections and the socket, and waits for the handlers.
func (p *Port) Serve(ctx context.Context, socket net.PacketConn) error {
	defer func() { _ = socket.Close() }()

	token := quic.TokenGeneratorKey(p.cfg.TokenKey)
	reset := p.resetKey(socket.LocalAddr())
	transport := &quic.Transport{
		Conn: socket, TokenGeneratorKey: &token, StatelessResetKey: &reset,
		VerifySourceAddress: p.needsRetry, ConnContext: p.reserveHandshake,
	}

	var handlers sync.WaitGroup
	defer handlers.Wait()
	defer func() { _ = transport.Close() }()
	// Accepting early sends HTTP/3's SETTINGS with the handshake, which saves WebTransport a round trip. It does not enable 0-RTT.
	listener, err := transport.ListenEarly(p.tls, p.quic)
	if err != nil {
		return fmt.Errorf("listen for QUIC: %w", err)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for { // keep this loop short: the accept queue holds only 32 connections
		conn, err := listener.Accept(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("accept QUIC clients: %w", err)
		}
		pendingConnOf(conn).handlers = &handlers
		handlers.Go(func() { p.serveConn(ctx, conn) })
	}
}

// resetKey derives a separate stateless reset key for each node and socket. The port replies to packets of unknown
// connections with a reset. If sockets shared a key, an attacker could replay a packet to another socket and obtain a valid
// reset for a live connection.
func (p *Port) resetKey(socket net.Addr) quic.StatelessResetKey {
	mac := hmac.New(sha256.New, p.cfg.ResetKey[:])
	_, _ = fmt.Fprintf(mac, "%s %s", p.cfg.Node, socket)
	return quic.StatelessResetKey(mac.Sum(nil))
}

func (p *Port) serveConn(ctx context.Context, conn *quic.Conn) {
	defer panics.RecoverAndClose(&Stream{conn: conn}, p.deps.OnPanic)
	p.windows.add(conn.Context(), conn, ratelimit.Addr(conn.RemoteAddr()))
	p.startStreamTimeout(conn)
	defer CompleteHandshake(conn)

	if other := p.deps.Handlers[conn.ConnectionState().TLS.NegotiatedProtocol]; other != nil {
		other(ctx, conn)
		_ = conn.CloseWithError(codeDone, "") // a connection that the handler has rejected must not outlast its handshake slot
		return
	}
	if stream, err := conn.AcceptStream(ctx); err == nil && CompleteHandshake(conn) {
		p.deps.ServeNative(ctx, NewStream(conn, stream, conn))
	}
}
