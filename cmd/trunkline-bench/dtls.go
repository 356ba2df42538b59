package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/pion/dtls/v4"
)

// These are the kinds of datagram, and the size of a stream datagram's header. docs/reference/protocols.md specifies the format.
const (
	kindUnreliable   = 0
	kindStream       = 1
	streamHeaderSize = 1 + 8 + 8
)

// dtlsConn is a DTLS connection to a node's UDP port, which carries a byte stream and unreliable messages. It does not implement
// retransmission, so the benchmark uses the stream only to join a room.
type dtlsConn struct {
	net.Conn
	sent, received uint64 // stream offsets
	unreliable     bool   // whether Read and Write use unreliable messages instead of the stream
	in, unread     []byte
	out            []byte
}

func (t *target) dialDTLS(ctx context.Context) (net.Conn, error) {
	addr, err := net.ResolveUDPAddr("udp", t.udpAddr)
	if err != nil {
		return nil, err
	}
	protocols := dtls.WithSupportedProtocols(nativeALPN+"+shared", nativeALPN) // the same protocols that the C example offers
	nc, err := dtls.Dial("udp", addr, dtls.WithRootCAs(t.tls.RootCAs), dtls.WithServerName(t.tls.ServerName), protocols)
	if err != nil {
		return nil, err
	}
	if err := nc.HandshakeContext(ctx); err != nil {
		nc.Close()
		return nil, fmt.Errorf("DTLS handshake: %w", err)
	}
	return &dtlsConn{Conn: nc, in: make([]byte, minBuffer)}, nil
}

func (d *dtlsConn) datagrams() net.Conn {
	d.unreliable = true
	return d
}

// Read returns the next unreliable message if d.unreliable is set, and the next bytes of the stream otherwise. It acknowledges the
// stream's data in either case. With d.unreliable, it discards that data, and fails if no datagram arrives within lossTimeout.
func (d *dtlsConn) Read(p []byte) (int, error) {
	for len(d.unread) == 0 {
		if d.unreliable {
			d.SetReadDeadline(time.Now().Add(lossTimeout))
		}
		n, err := d.Conn.Read(d.in)
		if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
			err = os.ErrDeadlineExceeded
		}
		if err != nil {
			return 0, err
		}

		switch b := d.in[:n]; {
		case n > 1 && b[0] == kindUnreliable:
			d.unread = b[1:]
		case n > streamHeaderSize && b[0] == kindStream:
			if binary.BigEndian.Uint64(b[9:]) == d.received {
				d.received += uint64(n - streamHeaderSize)
				d.unread = b[streamHeaderSize:]
			}
			if err := d.writeStream(nil); err != nil {
				return 0, err
			}
			if d.unreliable {
				d.unread = nil
			}
		}
	}

	n := copy(p, d.unread)
	d.unread = d.unread[n:]
	return n, nil
}

// Write sends each frame in p as an unreliable message if d.unreliable is set. Otherwise it sends p on the stream.
func (d *dtlsConn) Write(p []byte) (int, error) {
	if !d.unreliable {
		return len(p), d.writeStream(p)
	}
	return len(p), forEachFrame(p, func(frame []byte) error {
		d.out = append(append(d.out[:0], kindUnreliable), frame...)
		_, err := d.Conn.Write(d.out)
		return err
	})
}

// writeStream sends p as the stream's next bytes, in one datagram that also acknowledges all received bytes. p must fit in it.
func (d *dtlsConn) writeStream(p []byte) error {
	b := binary.BigEndian.AppendUint64([]byte{kindStream}, d.received)
	b = binary.BigEndian.AppendUint64(b, d.sent)
	d.sent += uint64(len(p))
	_, err := d.Conn.Write(append(b, p...))
	return err
}
