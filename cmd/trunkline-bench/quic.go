package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/webtransport-go"

	"github.com/trunkline-edge/trunkline/internal/network/quicsize"
	"github.com/trunkline-edge/trunkline/wire"
)

// session has the methods that a QUIC connection and a WebTransport session share: their context, addresses and datagrams.
type session interface {
	Context() context.Context
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
	SendDatagram(b []byte) error
	ReceiveDatagram(ctx context.Context) ([]byte, error)
}

// stream has the methods that QUIC and WebTransport streams share: reads, writes and deadlines.
type stream interface {
	io.ReadWriter
	SetDeadline(t time.Time) error
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
}

// quicStream adapts a QUIC connection or WebTransport session with one stream to net.Conn.
type quicStream struct {
	stream
	session
	conn *quic.Conn
}

func (s *quicStream) Close() error { return s.conn.CloseWithError(0, "") }

func (s *quicStream) datagrams() net.Conn { return quicDatagrams{s} }

func (t *target) connectQUIC(ctx context.Context, protocol string) (*quic.Conn, error) {
	cfg := t.tls.Clone()
	cfg.NextProtos = []string{protocol}
	conn, err := quic.DialAddr(ctx, t.clientAddr, cfg, &quic.Config{
		EnableDatagrams: true, EnableStreamResetPartialDelivery: true, RequireStreamCreditRelease: true, InitialPacketSize: quicsize.InitialPacket,
	})
	if err != nil {
		return nil, fmt.Errorf("QUIC handshake: %w", err)
	}
	return conn, nil
}

func (t *target) dialQUIC(ctx context.Context) (net.Conn, error) {
	conn, err := t.connectQUIC(ctx, nativeALPN)
	if err != nil {
		return nil, err
	}
	s, err := conn.OpenStream()
	if err != nil {
		return nil, fmt.Errorf("open QUIC stream: %w", err)
	}

	stream := &quicStream{s, conn, conn}
	if t.api.App != "" {
		return stream, nil // the join waits for the node
	}
	if err := awaitEcho(stream); err != nil {
		stream.Close()
		return nil, fmt.Errorf("wait for the QUIC echo server: %w", err)
	}
	return stream, nil
}

// awaitEcho sends one byte and waits for its echo, which shows that the server has accepted the connection. A client's handshake ends
// earlier, so clients that did not wait could overflow the server's accept queue.
func awaitEcho(nc net.Conn) error {
	nc.SetDeadline(time.Now().Add(setupTimeout))
	defer nc.SetDeadline(time.Time{})
	probe := []byte{0}
	if _, err := nc.Write(probe); err != nil {
		return err
	}
	_, err := io.ReadFull(nc, probe)
	return err
}

func (t *target) dialWebTransport(ctx context.Context) (net.Conn, error) {
	conn, err := t.connectQUIC(ctx, http3.NextProtoH3)
	if err != nil {
		return nil, err
	}
	client, err := (&webtransport.Transport{ApplicationProtocols: []string{nativeSubprotocol}}).NewClientConn(conn)
	if err != nil {
		return nil, fmt.Errorf("create WebTransport client: %w", err)
	}

	_, session, err := client.Dial(ctx, "https://"+t.clientAddr+"/connect/"+t.api.App, nil)
	if err != nil {
		return nil, fmt.Errorf("open WebTransport session: %w", err)
	}
	s, err := session.OpenStreamSync(ctx)
	if err != nil {
		return nil, fmt.Errorf("open WebTransport stream: %w", err)
	}
	return &quicStream{s, session, conn}, nil
}

// lossTimeout is the time after which a datagram without an echo counts as lost.
const lossTimeout = 500 * time.Millisecond

// quicDatagrams is a net.Conn that reads and writes the datagrams of a QUIC connection or WebTransport session instead of its stream.
type quicDatagrams struct{ *quicStream }

func (d quicDatagrams) Read(p []byte) (int, error) {
	ctx, cancel := context.WithTimeout(d.Context(), lossTimeout)
	defer cancel()
	b, err := d.ReceiveDatagram(ctx)
	if err != nil && d.Context().Err() == nil {
		err = os.ErrDeadlineExceeded
	}
	return copy(p, b), err
}

// Write sends each frame of p as a datagram.
func (d quicDatagrams) Write(p []byte) (int, error) { return len(p), forEachFrame(p, d.SendDatagram) }

func forEachFrame(p []byte, send func(frame []byte) error) error {
	for len(p) > 0 {
		_, n, err := wire.SplitFrame(p, wire.MaxFrame)
		if err == nil {
			err = send(p[:n])
		}
		if err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}
