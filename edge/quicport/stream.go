package quicport

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/internal/base/panics"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
)

// Stream is a native client's connection over QUIC or WebTransport. It implements net.Conn over one stream, and also carries datagrams.
type Stream struct {
	byteStream
	conn             *quic.Conn
	datagrams        datagramConn
	droppedDatagrams *atomic.Uint64

	mu        sync.Mutex
	sendQueue [][]byte // unsent datagrams, oldest first
	sending   bool     // a goroutine is running drainSendQueue
}

// byteStream is a bidirectional QUIC or WebTransport stream. Its Close method closes only the sending side.
type byteStream interface {
	io.ReadWriteCloser
	SetDeadline(t time.Time) error
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
}

// datagramConn sends and receives the datagrams of a QUIC connection or a WebTransport session.
type datagramConn interface {
	SendDatagram(b []byte) error
	ReceiveDatagram(ctx context.Context) ([]byte, error)
}

// NewStream combines a byte stream and datagrams into a Stream. conn must have been accepted by a Port.
func NewStream(conn *quic.Conn, s byteStream, d datagramConn) *Stream {
	return &Stream{byteStream: s, conn: conn, datagrams: d, droppedDatagrams: &pendingConnOf(conn).count.Dropped}
}

// Serve calls handler. If handler panics, Serve reports the panic to Deps.OnPanic and closes the connection.
func (s *Stream) Serve(handler func()) {
	defer panics.RecoverAndClose(s, pendingConnOf(s.conn).onPanic)
	handler()
}

// Go calls Serve in a new goroutine, which the port waits for. Only a handler that the port still waits for may call Go. A handler should
// move a long wait for an idle client into Go and then return, which frees the large stack that its handshake has grown.
func (s *Stream) Go(handler func()) {
	pendingConnOf(s.conn).handlers.Go(func() { s.Serve(handler) })
}

// sendQueueSize is the maximum number of datagrams queued for one client.
const sendQueueSize = 64

// LocalAddr returns the node's address.
func (s *Stream) LocalAddr() net.Addr { return s.conn.LocalAddr() }

// RemoteAddr returns the client's current address.
func (s *Stream) RemoteAddr() net.Addr { return s.conn.RemoteAddr() }

// Stats returns the QUIC connection's smoothed round trip, its bytes in both directions, and its sent and lost packets.
func (s *Stream) Stats() pipe.Stats {
	c := s.conn.ConnectionStats()
	return pipe.Stats{RTT: c.SmoothedRTT, BytesIn: c.BytesReceived, BytesOut: c.BytesSent, PacketsOut: c.PacketsSent, PacketsLost: c.PacketsLost}
}

// CloseWrite closes the sending side of the stream. Bytes already written are still delivered.
func (s *Stream) CloseWrite() error { return s.byteStream.Close() }

// Close closes the QUIC connection immediately, discarding undelivered bytes.
func (s *Stream) Close() error { return s.conn.CloseWithError(codeDone, "") }

// Await blocks until the stream is readable, so an idle client needs no read buffer. On WebTransport it returns immediately.
func (s *Stream) Await() error {
	if stream, ok := s.byteStream.(*quic.Stream); ok {
		var b [1]byte
		_, err := stream.Peek(b[:])
		return err
	}
	return nil
}

// ReceiveDatagram waits for the next datagram. If the caller falls behind, quic-go drops the datagrams that overflow its
// queue.
func (s *Stream) ReceiveDatagram(ctx context.Context) ([]byte, error) {
	return s.datagrams.ReceiveDatagram(ctx)
}

// SendDatagram queues a copy of b, which a goroutine sends to the client. If sendQueueSize datagrams are waiting, the oldest is dropped.
func (s *Stream) SendDatagram(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sendQueue) == sendQueueSize {
		s.droppedDatagrams.Add(1)
		memory.ReturnBuffer(s.sendQueue[0])
		s.sendQueue = slices.Delete(s.sendQueue, 0, 1)
	}
	s.sendQueue = append(s.sendQueue, append(memory.TakeBuffer(len(b)), b...))
	if !s.sending {
		s.sending = true
		go s.Serve(s.drainSendQueue)
	}
}

// drainSendQueue sends the queued datagrams, oldest first, and returns when none is left. It runs in its own goroutine, because quic-go
// blocks while the client's path is congested.
func (s *Stream) drainSendQueue() {
	for {
		s.mu.Lock()
		s.sending = len(s.sendQueue) > 0
		if !s.sending {
			s.mu.Unlock()
			return
		}
		b := s.sendQueue[0]
		s.sendQueue = slices.Delete(s.sendQueue, 0, 1)
		s.mu.Unlock()
		_ = s.datagrams.SendDatagram(b) // fails only on a closed connection or a path below QUIC's minimum MTU
		memory.ReturnBuffer(b)
	}
}
