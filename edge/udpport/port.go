package udpport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/internal/base/panics"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

// Native is the ALPN name of the native protocol.
const Native = "trunkline/1"

// NativeShared is the ALPN name with which a native client states that it reads every DTLS record of a packet. Only such a client gets
// several records in one packet, because one that reads once each time its socket is readable would leave the others in its DTLS library.
const NativeShared = "trunkline/1+shared"

// Config holds the mode and limits of a Port.
type Config struct {
	// Plain disables DTLS.
	Plain bool
	// Handshake is the timeout for a DTLS handshake.
	Handshake time.Duration
	// MaxHalfOpen limits the number of unfinished handshakes. At the limit, the port cancels a random handshake for each new
	// client.
	MaxHalfOpen int
	// WriteTimeout is how long the node waits for a client to acknowledge stream data before it closes the connection.
	WriteTimeout time.Duration
}

// Default returns the default configuration: DTLS, at most 1,000 unfinished handshakes, and 10 seconds for Handshake and WriteTimeout.
func Default() Config {
	return Config{Handshake: 10 * time.Second, MaxHalfOpen: 1_000, WriteTimeout: 10 * time.Second}
}

// Deps holds the dependencies of a Port.
type Deps struct {
	// Certificate returns the certificate to present to a client. It may be nil if Config.Plain is set.
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// ServeNative is called with each new client's Stream, on a goroutine of its own, to serve it. It may return before the connection ends.
	ServeNative func(ctx context.Context, s *Stream)
	// OnPanic receives the value of a recovered panic. The port then closes the connection that it was serving, if any. If OnPanic is nil,
	// the panic continues.
	OnPanic func(p any)
}

// Port accepts native clients from UDP sockets, with or without DTLS, and passes each one's Stream to Deps.ServeNative.
type Port struct {
	cfg      Config
	deps     Deps
	count    metrics.UDP
	halfOpen ratelimit.HalfOpen[*context.CancelFunc]
}

// New validates cfg and d, and returns a Port.
func New(cfg Config, d Deps) (*Port, error) {
	switch {
	case d.ServeNative == nil:
		return nil, errors.New("udpport: Deps.ServeNative is required")
	case d.Certificate == nil && !cfg.Plain:
		return nil, errors.New("udpport: Deps.Certificate is required unless Config.Plain is set")
	case cfg.Handshake <= 0:
		return nil, fmt.Errorf("udpport: Config.Handshake must be positive, got %v", cfg.Handshake)
	case cfg.MaxHalfOpen <= 0:
		return nil, fmt.Errorf("udpport: Config.MaxHalfOpen must be positive, got %v", cfg.MaxHalfOpen)
	case cfg.WriteTimeout <= 0:
		return nil, fmt.Errorf("udpport: Config.WriteTimeout must be positive, got %v", cfg.WriteTimeout)
	}
	return &Port{cfg: cfg, deps: d}, nil
}

// Serve accepts clients until ctx is done or the socket fails. It then closes the connections, waits for the handlers, and closes the
// socket. It returns the socket's error, or nil if ctx is done.
func (p *Port) Serve(ctx context.Context, socket net.PacketConn) error {
	defer func() { _ = socket.Close() }()
	if err := newListener(p, socket).run(ctx); ctx.Err() == nil {
		return fmt.Errorf("accept UDP clients: %w", err)
	}
	return nil
}

func (p *Port) newStream(conn datagramConn) *Stream {
	s := newStream(conn, p.cfg.WriteTimeout, &p.count.Retransmits)
	s.onPanic = p.deps.OnPanic
	return s
}

func (p *Port) serveStream(ctx context.Context, s *Stream) {
	defer panics.RecoverAndClose(s, s.onPanic)
	p.deps.ServeNative(ctx, s)
}

// Collect refreshes the gauge of unfinished handshakes, and emits it with the port's counters.
func (p *Port) Collect(emit metrics.Emit) {
	p.count.HalfOpen.Store(int64(p.halfOpen.Len()))
	metrics.Collect(emit, &p.count)
}
