package udpport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/pion/dtls/v4"
	dtlsnet "github.com/pion/dtls/v4/pkg/net"
	"github.com/pion/dtls/v4/pkg/protocol"
	"github.com/pion/logging"

	"github.com/trunkline-edge/trunkline/internal/metrics"
	"github.com/trunkline-edge/trunkline/internal/panics"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
)

// Native is the ALPN name of the native protocol.
const Native = "trunkline/1"

// Config holds the mode and limits of a Port.
type Config struct {
	// Plain disables DTLS.
	Plain bool
	// Handshake is the timeout for a DTLS handshake.
	Handshake time.Duration
	// MaxHalfOpen limits the number of unfinished handshakes. At the limit, the port cancels a random handshake for each new
	// client.
	MaxHalfOpen int
	// Stall is how long the node waits for an acknowledgement before it closes the connection.
	Stall time.Duration
}

// Default returns the default configuration.
func Default() Config {
	return Config{Handshake: 10 * time.Second, MaxHalfOpen: 1_000, Stall: 10 * time.Second}
}

// Deps holds the dependencies of a Port.
type Deps struct {
	// Certificate returns the certificate to present to a client. It may be nil if Config.Plain is set.
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// ServeNative is called in a new goroutine for each client. It may return before the connection ends.
	ServeNative func(ctx context.Context, s *Stream)
	// OnPanic receives the value of a recovered panic, before the port closes that connection. If it is nil, the panic continues.
	OnPanic func(p any)
}

// Port accepts clients from UDP sockets.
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
	case cfg.Stall <= 0:
		return nil, fmt.Errorf("udpport: Config.Stall must be positive, got %v", cfg.Stall)
	}
	limitPacketQueues()
	installSuiteFilters()
	return &Port{cfg: cfg, deps: d}, nil
}

// limitPacketQueues caps the DTLS library's per-connection packet queues, which are unbounded by default. The library
// exposes this limit only as a global variable.
var limitPacketQueues = sync.OnceFunc(func() { dtlsnet.PacketBufferRingbufferSize = receiveQueueSize })

// receiveQueueSize is the capacity of a client's receive queue, in datagrams.
const receiveQueueSize = 128

// Serve accepts clients until ctx is done. It then closes the connections and the socket, and waits for the handlers.
func (p *Port) Serve(ctx context.Context, socket net.PacketConn) error {
	ln, err := p.listen(socket)
	if err != nil {
		_ = socket.Close()
		return fmt.Errorf("listen for UDP clients: %w", err)
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = ln.Close() })()
	defer func() { _ = ln.Close() }()
	for {
		conn, err := ln.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("accept UDP clients: %w", err)
		}
		clients.Go(func() { p.serveConn(ctx, conn) })
	}
}

func (p *Port) listen(socket net.PacketConn) (net.Listener, error) {
	if p.cfg.Plain {
		return listenPlain(socket, p.deps.OnPanic), nil
	}
	return dtls.Listen(
		filteredSocket{socket},
		dtls.WithGetCertificate(func(hello *dtls.ClientHelloInfo) (*tls.Certificate, error) {
			return p.deps.Certificate(toTLSClientHello(hello, socket))
		}),
		// Stay on DTLS 1.2 to avoid a deadlock. With DTLS 1.3, the library's Write may wait for the reading goroutine, which
		// itself calls Write to send acknowledgements.
		dtls.WithMaxVersion(protocol.Version1_2),
		dtls.WithCipherSuites(offeredSuites...),
		dtls.WithSupportedProtocols(Native),
		dtls.WithConnectionID(dtls.RandomCIDGenerator(idSize), dtls.CIDPathMigrationRRC),
		dtls.WithReceiveBufferSize(readBufferSize),
		dtls.WithLoggerFactory(&logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled}),
	)
}

// toTLSClientHello converts a DTLS ClientHello, so that crypto/tls can select a certificate. The DTLS library hides the
// client's signature schemes and curves, so the result lists common values. The library checks the real values itself.
func toTLSClientHello(hello *dtls.ClientHelloInfo, socket net.PacketConn) *tls.ClientHelloInfo {
	info := &tls.ClientHelloInfo{
		ServerName: hello.ServerName, SupportedVersions: []uint16{tls.VersionTLS12}, SupportedPoints: []uint8{0},
		SupportedCurves:  []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384},
		SignatureSchemes: []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256, tls.ECDSAWithP384AndSHA384, tls.PSSWithSHA256, tls.PKCS1WithSHA256},
		Conn:             addrOnlyConn{addr: socket.LocalAddr()},
	}
	for _, suite := range hello.CipherSuites {
		info.CipherSuites = append(info.CipherSuites, uint16(suite))
	}
	return info
}

// addrOnlyConn is a stub for tls.ClientHelloInfo.Conn. All methods except LocalAddr and RemoteAddr panic.
type addrOnlyConn struct {
	net.Conn
	addr net.Addr
}

func (a addrOnlyConn) LocalAddr() net.Addr  { return a.addr }
func (a addrOnlyConn) RemoteAddr() net.Addr { return a.addr }

func (p *Port) serveConn(ctx context.Context, conn net.Conn) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer panics.RecoverAndClose(conn, p.deps.OnPanic)
	var rtt time.Duration
	if secure, ok := conn.(*dtls.Conn); ok {
		began := time.Now()
		if err := p.handshake(ctx, secure); err != nil {
			p.count.Failed.Add(1)
			_ = conn.Close()
			return
		}
		if took := time.Since(began); took < time.Second { // a longer handshake may include retransmissions
			rtt = took / 2 // the handshake takes two round trips: the cookie exchange and the key exchange
		}
	}
	s := newStream(conn, p.cfg.Stall, &p.count.Retransmits)
	s.rtt, s.onPanic = rtt, p.deps.OnPanic
	var handler sync.WaitGroup
	handler.Go(func() {
		defer panics.RecoverAndClose(s, s.onPanic)
		p.deps.ServeNative(ctx, s)
	})
	s.readLoop()
	handler.Wait()
}

// handshake runs the DTLS handshake, subject to Config.Handshake and Config.MaxHalfOpen.
func (p *Port) handshake(ctx context.Context, conn *dtls.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Handshake)
	defer cancel()
	if evicted, ok := p.halfOpen.Add(&cancel, p.cfg.MaxHalfOpen); ok {
		(*evicted)()
		p.count.Evicted.Add(1)
	}
	defer p.halfOpen.Remove(&cancel)
	return conn.HandshakeContext(ctx)
}

// Collect emits the port's counters.
func (p *Port) Collect(emit metrics.Emit) {
	p.count.HalfOpen.Store(int64(p.halfOpen.Len()))
	metrics.Collect(emit, &p.count)
}
