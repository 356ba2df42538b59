package udpport

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"github.com/pion/dtls/v4"
	"github.com/pion/dtls/v4/pkg/crypto/ciphersuite"
	"github.com/pion/dtls/v4/pkg/protocol"
	"github.com/pion/logging"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/base/panics"
)

const (
	// maxHandshakeRecords limits the records in one epoch of a handshake, which needs about ten, plus retransmissions. The DTLS library
	// accepts each record number only once, so dropping higher numbers bounds its memory. It would otherwise buffer up to 2 MB.
	maxHandshakeRecords = 64
	// handshakeQueueSize is the number of packets that may wait for a handshake's goroutine.
	handshakeQueueSize = 32
	// handshakeBacklog is how many handshake goroutines may exist beyond Config.MaxHalfOpen, for handshakes that have not begun or were just
	// evicted.
	handshakeBacklog = 128
)

var offeredSuites = []ciphersuite.ID{
	ciphersuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, ciphersuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	ciphersuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, ciphersuite.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	ciphersuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, ciphersuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// isLate reports whether a DTLS record's sequence number has reached maxHandshakeRecords. The number follows the 16 bits of the epoch.
func isLate(record []byte) bool {
	return binary.BigEndian.Uint64(record[epochOffset:])<<16>>16 >= maxHandshakeRecords
}

// handleHandshake queues a copy of a packet for the DTLS handshake with its sender. If there is none and the packet begins one, it starts
// a goroutine that runs the handshake and then serves the client. It drops a packet that is malformed, that has a record numbered
// maxHandshakeRecords or higher, or for which the queue or the number of handshakes is at its limit.
func (l *listener) handleHandshake(ctx context.Context, from *returnAddr, b []byte) {
	records := splitRecords(b)
	if len(records) == 0 || slices.ContainsFunc(records, isLate) {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	packets := l.handshakes[from.AddrPort()]
	if packets == nil {
		if protocol.ContentType(b[0]) != protocol.ContentTypeHandshake || len(l.handshakes) >= l.cfg.MaxHalfOpen+handshakeBacklog {
			return
		}
		packets = make(chan []byte, handshakeQueueSize)
		l.handshakes[from.AddrPort()] = packets
		l.handlers.Go(func() {
			if s := l.handshake(ctx, from, packets); s != nil {
				l.serveStream(ctx, s)
			}
		})
	}

	chans.TrySend(packets, bytes.Clone(b))
}

// handshake runs a DTLS handshake within the timeout Config.Handshake, and returns the client's stream, or nil after a failure, which it
// counts. If Config.MaxHalfOpen handshakes are unfinished, it first cancels a random one. At its end, it unregisters the packets' queue.
func (l *listener) handshake(ctx context.Context, from *returnAddr, packets <-chan []byte) *Stream {
	defer panics.RecoverAndClose(io.NopCloser(nil), l.deps.OnPanic)
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.handshakes, from.AddrPort())
	}()

	ctx, cancel := context.WithTimeout(ctx, l.cfg.Handshake)
	defer cancel()
	if evicted, ok := l.halfOpen.Add(&cancel, l.cfg.MaxHalfOpen); ok {
		(*evicted)()
		l.count.Evicted.Add(1)
	}
	defer l.halfOpen.Remove(&cancel)

	s, err := l.establish(ctx, from, packets)
	if err != nil {
		l.count.Failed.Add(1)
	}
	return s
}

// establish negotiates a DTLS connection, creates its stream with a first estimate of the round trip, and registers and returns that
// stream. It sends the node's last flight only after the registration, so that the client's first data finds the connection.
func (l *listener) establish(ctx context.Context, from *returnAddr, packets <-chan []byte) (s *Stream, err error) {
	began := time.Now()
	id := dtls.RandomCIDGenerator(idSize)()
	server, err := dtls.DetachedServer(from, l.dtlsOptions(id)...)
	if err != nil {
		return nil, err
	}
	defer func() {
		if s == nil {
			_ = server.Close()
		}
	}()

	lastFlight, err := l.negotiate(ctx, server, from, packets)
	if err != nil {
		return nil, err
	}

	state, _ := server.ConnectionState()
	c := &secureConn{l: l, dtls: server, addr: from, id: binary.BigEndian.Uint64(id), shares: state.NegotiatedProtocol == NativeShared}
	c.drainLocked() // data that overtook the client's Finished counts as lost
	c.stream = l.newStream(c)
	if took := time.Since(began); took < time.Second { // a longer handshake may include retransmissions
		c.stream.rtt = took / 2 // the handshake takes two round trips: the cookie exchange and the key exchange
	}

	if !l.register(c.stream, c.id, from.AddrPort()) {
		return nil, errors.New("the port has stopped, or the connection ID is taken")
	}
	l.sendFlight(from, lastFlight)
	return c.stream, nil
}

// negotiate feeds the client's packets to the DTLS server and sends the server's replies, until the handshake is done, fails or ctx ends.
// It returns the server's last flight of packets without sending it.
func (l *listener) negotiate(ctx context.Context, server *dtls.DetachedConn, from *returnAddr, packets <-chan []byte) ([][]byte, error) {
	// Start the handshake with a context that is never canceled. If its context ends just as the handshake does, the DTLS library stops
	// reading without an error, and HandleDatagram blocks for ever.
	err := server.Start(context.WithoutCancel(ctx))
	for {
		var flight [][]byte
		for e := server.NextEvent(); e.Kind != dtls.DetachedNoEvent; e = server.NextEvent() {
			if e.Kind == dtls.DetachedHandshakeDone {
				return flight, nil
			}
			if e.Kind == dtls.DetachedClosed {
				err = e.Err
			} else if e.Kind == dtls.DetachedWriteDatagrams {
				flight = append(flight, e.Datagrams...)
			}
		}

		l.sendFlight(from, flight) // after an error, this is the alert
		if err != nil {
			return nil, err
		}

		select {
		case b := <-packets:
			err = server.HandleDatagram(b, from)
		case <-server.EventReady(): // the library retransmits a flight
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (l *listener) sendFlight(to *returnAddr, flight [][]byte) {
	for _, packet := range flight {
		l.out.add(to, packet)
	}
	l.out.flush()
}

func (l *listener) dtlsOptions(id []byte) []dtls.ServerOption {
	return []dtls.ServerOption{
		dtls.WithGetCertificate(func(hello *dtls.ClientHelloInfo) (*tls.Certificate, error) {
			return l.deps.Certificate(toTLSClientHello(hello, l.socket))
		}),
		dtls.WithMaxVersion(protocol.Version1_2), // the port reads the record headers of this version
		dtls.WithCipherSuites(offeredSuites...),
		dtls.WithSupportedProtocols(NativeShared, Native),
		dtls.WithConnectionID(func() []byte { return id }, dtls.CIDPathMigrationRRC),
		dtls.WithReceiveBufferSize(readBufferSize),
		dtls.WithLoggerFactory(&logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled}),
	}
}

// toTLSClientHello converts a DTLS ClientHello's server name and cipher suites, so that crypto/tls can select a certificate. The DTLS
// library hides the client's signature schemes and curves, so the result lists common values. The library checks the real values itself.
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

// addrOnlyConn is a stub for tls.ClientHelloInfo.Conn. LocalAddr and RemoteAddr both return addr, and all other methods panic.
type addrOnlyConn struct {
	net.Conn
	addr net.Addr
}

func (a addrOnlyConn) LocalAddr() net.Addr  { return a.addr }
func (a addrOnlyConn) RemoteAddr() net.Addr { return a.addr }
