package client

import (
	"context"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// StreamInfo describes a connection passed to [Server.ServeStream].
type StreamInfo struct {
	// Transport is "quic", "webtransport" or "udp". It appears in metrics and logs, and is passed to backends.
	Transport string
	// App is the app ID from the URL, or zero if there is no URL.
	App wire.AppID
	// Send sends one datagram on a best-effort basis. It must not block or retain the slice. Send is nil if the transport
	// has no datagrams.
	Send func(datagram []byte)
	// Flush, if not nil, is called after one or more calls of Send, which then only needs to queue.
	Flush func()
}

// ServeStream serves the native protocol on a connection that the caller has accepted, such as a QUIC stream. It returns
// once the client has joined or been rejected. nc must support read deadlines, and should have a CloseWrite method for a
// graceful close.
//
// The caller passes the client's datagrams to the returned function, from one goroutine at a time. That function never
// blocks, and the caller must flush its result unless that is nil. If the client was rejected, ServeStream returns nil.
func (s *Server) ServeStream(ctx context.Context, nc net.Conn, info StreamInfo) (receive func(datagram []byte) Flusher) {
	hs := s.admit(nc)
	if hs == nil {
		return nil
	}
	hs.run(ctx, func(hs *handshake, ctx context.Context) {
		if !hs.resolveAddr(false) || !hs.admitAddr(hs.sourceAddr) {
			return
		}
		hs.enterLastMile()
		hs.rd = pipe.NewReader(hs.nc, handshakeBufferSize)
		c := hs.newClient(info.Transport, handshakeBufferSize) // use the smaller size, because a WebTransport client holds its read buffer even while idle
		c.app = info.App
		n := newNative(c)
		n.writeDatagram, n.flushDatagrams, c.transport = info.Send, info.Flush, n
		fromClient := n.delayDatagrams()
		if hs.join(ctx) {
			receive = fromClient
		}
	})
	return receive
}

// sendDatagram sends an unreliable message as a datagram, under the Writer's lock. It returns false if the message must use the
// stream instead.
func (c *client) sendDatagram(payload []byte) bool {
	n, ok := c.transport.(*native)
	if !ok || n.writeDatagram == nil || len(payload) > wire.MaxDatagram {
		return false
	}
	f := n.nextDataFrame(true)
	f.Payload = payload
	b := wire.AppendFrame(pipe.TakeBuffer(2*wire.MaxDatagram), &f)
	defer pipe.ReturnBuffer(b)
	if len(b) > wire.MaxDatagram {
		return false
	}
	n.writeDatagram(b)
	return true
}

// receiveDatagram queues a datagram that holds exactly one unreliable Data frame. It drops datagrams that are invalid, out
// of order or over the rate limit, and leaves the connection open.
func (n *native) receiveDatagram(datagram []byte) Flusher {
	c := n.c
	defer c.closeOnPanic()
	var f wire.Frame
	if size, err := f.DecodeFirst(datagram); err != nil || size == 0 || size != len(datagram) {
		return nil
	}
	if f.Type != wire.Data || f.Flags != wire.Unreliable || f.Channel != 0 || len(f.Payload) > int(c.maxMessage) || c.closed.Load() != nil || !n.acceptUnreliableSeq(f.Seq) {
		return nil
	}
	c.readState.CompareAndSwap(readerSilent, readerActive)
	c.rtt.noteInput()
	if c.rateLimited && !n.datagramThrottle.AllowDatagram(c.srv.cfg.rates(), time.Now(), len(datagram)) {
		c.srv.counters.Throttled.Add(1)
		return nil
	}
	return c.session.QueueDatagram(f.Payload)
}

// acceptUnreliableSeq records seq and returns true, unless the message is a duplicate or out of order. Unreliable messages
// share one sequence, whether they arrive as datagrams or on the stream.
func (n *native) acceptUnreliableSeq(seq uint64) bool {
	for {
		last := n.receivedUnreliable.Load()
		if seq <= last {
			n.c.srv.counters.DroppedLate.Add(1)
			return false
		}
		if n.receivedUnreliable.CompareAndSwap(last, seq) {
			n.c.measureSoon()
			return true
		}
	}
}
