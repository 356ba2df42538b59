package dial

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/internal/network/quicsize"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	quicProtocol = "trunkline/1"
	// quicAckTimeout is the minimum time that the client waits for any packet after a write or ping. If no packet arrives,
	// the client tries to reach the node from a new socket for up to migrationTimeout.
	quicAckTimeout   = 400 * time.Millisecond
	migrationTimeout = 1100 * time.Millisecond
	// QUICSilenceTimeout is the shortest silence after which a QUIC transport gives up.
	QUICSilenceTimeout = quicAckTimeout + migrationTimeout
	// quicHandshakeTimeout is the idle timeout during the handshake.
	quicHandshakeTimeout = 2 * time.Second
	// maxSockets is the maximum number of UDP sockets per connection. Each try to migrate opens a new socket.
	maxSockets         = 16
	maxQueuedDatagrams = 64
)

// ErrUnresponsive ends a connection whose node has fallen silent.
var ErrUnresponsive = errors.New("node is not responding")

// quicTransport is a client's Transport over one QUIC connection, with one stream and with datagrams. One goroutine sends the datagrams,
// and another watches for a silent node and moves the connection to a new socket if necessary.
type quicTransport struct {
	conn         *quic.Conn // nil only if the dial has failed
	stream       *quic.Stream
	lastWrite    chan mark     // has the latest write that the monitor has yet to check
	pingRequests chan struct{} // asks the monitor goroutine to ping the node
	datagrams    chan []byte   // send queue

	goroutines sync.WaitGroup // monitor and sendDatagrams
	closeOnce  sync.Once
	sockets    []*quic.Transport // all that were opened, at most maxSockets; owned by monitor until it returns
}

// mark holds the time of a write or ping, and the connection's count of received packets at that time.
type mark struct {
	at      time.Time
	packets uint64
}

func (d *Dialer) connectQUIC(ctx context.Context, u *url.URL, tlsConfig *tls.Config) (Transport, error) {
	// Select a routable address of the host by dialing a UDP socket, which sends no packets and is closed at once.
	unused, err := fakenet.Dialer(0).DialContext(ctx, "udp", u.Host)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", u, err)
	}
	_ = unused.Close()

	tlsConfig = tlsConfig.Clone()
	tlsConfig.MinVersion = tls.VersionTLS13
	tlsConfig.NextProtos = []string{quicProtocol}

	t := &quicTransport{lastWrite: make(chan mark, 1), pingRequests: make(chan struct{}, 1), datagrams: make(chan []byte, maxQueuedDatagrams)}
	udp, err := t.openSocket()
	if err == nil {
		t.conn, err = udp.Dial(ctx, unused.RemoteAddr(), tlsConfig, &quic.Config{
			HandshakeIdleTimeout: quicHandshakeTimeout, MaxIdleTimeout: readTimeout, TokenStore: d.QUICTokens,
			MaxIncomingStreams: -1, MaxIncomingUniStreams: -1, EnableDatagrams: true, InitialPacketSize: quicsize.InitialPacket,
		})
	}
	if err == nil {
		t.stream, err = t.conn.OpenStream()
	}
	if err != nil {
		t.Close()
		return nil, fmt.Errorf("connect to %s: %w", u, err)
	}

	t.goroutines.Go(t.monitor)
	t.goroutines.Go(t.sendDatagrams)
	return t, nil
}

func (t *quicTransport) openSocket() (*quic.Transport, error) {
	if len(t.sockets) == maxSockets {
		return nil, fmt.Errorf("migrate QUIC connection: reached the limit of %d sockets", maxSockets)
	}
	nc, err := net.ListenUDP("udp", nil)
	if err != nil {
		return nil, err
	}
	udp := &quic.Transport{Conn: nc, ConnectionIDLength: 4} // migration requires a connection ID
	t.sockets = append(t.sockets, udp)
	return udp, nil
}

func (t *quicTransport) Receive(b []byte) ([]byte, error) {
	b, err := receive(t.stream, b)
	t.requestPing()
	if closed, ok := errors.AsType[*quic.ApplicationError](err); ok && closed.ErrorMessage != "" {
		err = fmt.Errorf("QUIC connection closed: %s", closed.ErrorMessage)
		if !closed.Remote { // only the monitor gives a reason
			err = fmt.Errorf("QUIC connection closed: %w", ErrUnresponsive)
		}
	}
	return b, err
}

func (t *quicTransport) Send(b []byte) error {
	select {
	case <-t.lastWrite: // monitor only needs the latest write
	default:
	}
	t.lastWrite <- t.newMark() // cannot block, because there is only one writer
	return writeAll(t.stream, b)
}

func (t *quicTransport) ExtendWriteDeadline() error { return extendWriteDeadline(t.stream) }

func (t *quicTransport) Datagrams() Datagrams { return t }

// DetectsSilence returns true, because the goroutine of monitor sees single packets, and so can tell packet loss from a silent node.
func (t *quicTransport) DetectsSilence() bool { return true }

func (t *quicTransport) RemoteAddr() net.Addr { return t.conn.RemoteAddr() }

func (t *quicTransport) Close() error {
	t.closeOnce.Do(func() {
		if t.conn != nil {
			_ = t.conn.CloseWithError(0, "")
		}
		t.goroutines.Wait()
		for _, udp := range t.sockets {
			_ = udp.Close()
			_ = udp.Conn.Close()
		}
	})
	return nil
}

func (t *quicTransport) newMark() mark {
	return mark{time.Now(), t.packetsReceived()}
}

func (t *quicTransport) packetsReceived() uint64 { return t.conn.ConnectionStats().PacketsReceived }

// requestPing asks the monitor goroutine to ping the node. It is called after each read and each datagram. Without these pings, a client
// that only reads would not detect a dead node until the next heartbeat.
func (t *quicTransport) requestPing() {
	chans.Wake(t.pingRequests)
}

// monitor waits for a packet from the node after each write and each requested ping, and closes the connection if the node stays silent
// even on a new socket. It runs until the connection ends. Unlike TCP, UDP gives no signal when the peer dies.
func (t *quicTransport) monitor() {
	for {
		var m mark
		select {
		case m = <-t.lastWrite:
		case <-t.pingRequests:
			m = t.ping()
		case <-t.conn.Context().Done():
			return
		}

		silent := t.detectTimeout(m)
		// Check the node again with a ping, because a packet that has arrived may have left the node just before a crash. Skip the ping
		// if a newer write will trigger another check anyway.
		if !silent && len(t.lastWrite) == 0 {
			m = t.ping()
			silent = t.detectTimeout(m)
		}
		if silent {
			_ = t.conn.CloseWithError(0, ErrUnresponsive.Error())
			return
		}
	}
}

// detectTimeout waits a few round trips and reports whether the node has been silent since mark m. Before giving up, it tries to migrate
// the connection to a new socket, because the client's address may have changed, and returns false if that succeeds.
func (t *quicTransport) detectTimeout(m mark) bool {
	stats := t.conn.ConnectionStats()
	timeout := max(quicAckTimeout, 4*stats.SmoothedRTT+12*stats.MeanDeviation+quicAckTimeout/4) // allows two retransmissions
	select {
	case <-time.After(time.Until(m.at.Add(timeout))):
	case <-t.conn.Context().Done():
		return false
	}

	if t.packetsReceived() != m.packets {
		return false
	}
	err := t.migrate()
	return err != nil && t.packetsReceived() == m.packets
}

// ping queues an empty datagram, which the node acknowledges and drops, and clears any pending request for a ping. It returns a mark with
// the time and the count of received packets, for detectTimeout.
func (t *quicTransport) ping() mark {
	select {
	case <-t.pingRequests:
	default:
	}
	m := t.newMark()
	chans.TrySend(t.datagrams, nil) // if the queue is full, its datagrams serve as pings
	return m
}

// migrate opens a new socket, and moves the connection to that socket if the node responds there within migrationTimeout. If it can open
// no socket, it pings on the current one, waits out that timeout, and returns the error.
func (t *quicTransport) migrate() error {
	ctx, cancel := context.WithTimeout(t.conn.Context(), migrationTimeout)
	defer cancel()

	udp, err := t.openSocket()
	if err != nil { // migration is impossible, so wait for a response on the current socket instead
		t.ping()
		<-ctx.Done()
		return err
	}

	path, err := t.conn.AddPath(udp)
	if err != nil {
		return err
	}
	if err := path.Probe(ctx); err != nil {
		_ = path.Close() // release the path's connection ID; the node issues only a few IDs
		return err
	}
	return path.Switch()
}

func (t *quicTransport) SendDatagram(f *wire.Frame) bool {
	b := wire.AppendFrame(nil, f)
	if len(b) > wire.MaxDatagram {
		return false
	}
	t.requestPing()
	chans.TrySend(t.datagrams, b) // drop the datagram if the queue is full
	return true
}

func (t *quicTransport) sendDatagrams() {
	for {
		select {
		case b := <-t.datagrams:
			_ = t.conn.SendDatagram(b) // the reader reports connection errors
		case <-t.conn.Context().Done():
			return
		}
	}
}

func (t *quicTransport) ReceiveDatagram() ([]byte, error) {
	defer t.requestPing()
	return t.conn.ReceiveDatagram(t.conn.Context())
}
