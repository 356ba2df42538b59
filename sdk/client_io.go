package sdk

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// writeBatch is the target size of a write in bytes. Messages are not split across batches, so a batch can be larger.
const writeBatch = 64 << 10

// outbox queues and writes the outgoing frames of one connection.
type outbox struct {
	c     *Client
	t     dial.Transport
	ready chan struct{}
	// renewing is true during a token renewal, so that renewals never overlap.
	renewing atomic.Bool
	watch    silenceWatch

	mu               sync.Mutex
	controlFrames    []byte
	unreliableFrames []byte
	seq              uint64 // sequence number of the last unreliable message
}

func (o *outbox) wake() {
	chans.Wake(o.ready)
}

// sendControl queues a control frame ahead of all messages.
func (o *outbox) sendControl(f *wire.Frame) {
	o.mu.Lock()
	o.controlFrames = wire.AppendFrame(o.controlFrames, f)
	o.mu.Unlock()
	o.wake()
}

// sendHeartbeat queues a heartbeat. It returns the time in which a slow network carries the largest unacknowledged message,
// because the node may have nothing to say until then.
func (o *outbox) sendHeartbeat() time.Duration {
	o.sendControl(&wire.Frame{Type: wire.Heartbeat})
	o.c.askForAck()
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	largest := 0
	for _, m := range o.c.pending[:o.c.nextUnsent] {
		largest = max(largest, len(m.data))
	}
	return time.Duration(largest) * time.Second / slowestUpload
}

// sendUnreliable sends data as a datagram if possible, and otherwise queues it for the stream. If the queue is full, data
// replaces all queued unreliable messages.
func (o *outbox) sendUnreliable(data []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seq++
	f := wire.Frame{Type: wire.Data, Flags: wire.Unreliable, Seq: o.seq, Payload: data}
	if d := o.t.Datagrams(); d != nil && d.SendDatagram(&f) {
		return
	}
	if len(o.unreliableFrames)+len(data) > maxUnreliableBytes {
		o.unreliableFrames = o.unreliableFrames[:0]
	}
	o.unreliableFrames = wire.AppendFrame(o.unreliableFrames, &f)
	o.wake()
}

// renewToken gets a new token from TokenSource and sends it to the node on the open connection.
func (o *outbox) renewToken(ctx context.Context) {
	defer o.renewing.Store(false)
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	token, err := o.c.fetchToken(ctx, true)
	if err != nil {
		o.c.cfg.Log.Warn("cannot renew the token", "err", err)
		return
	}
	if len(token) <= wire.MaxToken {
		o.sendControl(&wire.Frame{Type: wire.Token, Payload: []byte(token)})
	}
}

// writeLoop writes queued frames and heartbeats, and returns once ended is closed. If ctx is canceled, it sends a Close
// frame and closes the transport, which stops the reader. A write error also closes the transport.
func (o *outbox) writeLoop(ctx context.Context, ended <-chan struct{}) {
	beat := time.NewTicker(heartbeatInterval)
	defer beat.Stop()
	var b []byte
	for {
		var hasMessages bool
		if b, hasMessages = o.nextBatch(b[:0]); hasMessages && o.watch.use(true) {
			beat.Reset(heartbeatInterval) // a lone message tests the connection as well
		}
		if len(b) > 0 {
			if o.t.Send(b) != nil {
				o.t.Close()
				<-ended
				return
			}
			continue
		}
		select {
		case <-o.ready:
		case <-beat.C:
			o.watch.probe()
		case <-ctx.Done():
			_ = o.t.Send(wire.AppendFrame(nil, &wire.Frame{Type: wire.Close, Code: wire.CodeNormal}))
			o.t.Close()
			<-ended
			return
		case <-ended:
			return
		}
	}
}

// nextBatch appends the next batch to b. Control frames come first, then unreliable messages, then whole reliable messages up to
// about writeBatch bytes.
func (o *outbox) nextBatch(b []byte) (_ []byte, hasMessages bool) {
	o.mu.Lock()
	hasMessages = len(o.unreliableFrames) > 0
	b = append(append(b, o.controlFrames...), o.unreliableFrames...)
	o.controlFrames, o.unreliableFrames = o.controlFrames[:0], o.unreliableFrames[:0]
	o.mu.Unlock()
	c := o.c
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.nextUnsent < len(c.pending) && len(b) < writeBatch {
		b, hasMessages = appendMessage(b, &c.pending[c.nextUnsent]), true
		c.markSent(&c.pending[c.nextUnsent])
		c.nextUnsent++
	}
	return b, hasMessages
}

// appendMessage appends a message as one or more Data frames.
func appendMessage(b []byte, m *pendingMessage) []byte {
	f := wire.Frame{Type: wire.Data, Seq: m.seq, Payload: m.data}
	if len(m.data) <= wire.MaxFragment {
		return wire.AppendFrame(b, &f)
	}
	f.Flags, f.Size = wire.More, uint32(len(m.data))
	rest := m.data
	for len(rest) > wire.MaxFragment {
		f.Payload, rest = rest[:wire.MaxFragment], rest[wire.MaxFragment:]
		b = wire.AppendFrame(b, &f)
		f.Flags |= wire.Cont
	}
	f.Flags &^= wire.More
	f.Payload = rest
	return wire.AppendFrame(b, &f)
}

// frameReader splits a transport's byte stream into frames.
type frameReader struct {
	t     dial.Transport
	buf   []byte
	used  int
	watch *silenceWatch // nil during the handshake
}

// fill discards the consumed bytes and reads at least one more byte into the buffer.
func (in *frameReader) fill() error {
	in.buf = append(in.buf[:0], in.buf[in.used:]...)
	in.used = 0
	b, err := in.watch.read(in.t, in.buf)
	if err != nil {
		if errors.Is(err, io.EOF) && len(b) > 0 {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	in.buf = b
	return nil
}

func (in *frameReader) readHello() (wire.Hello, error) {
	for {
		h, n, err := wire.ParseHello(in.buf[in.used:])
		if in.used += n; n > 0 || err != nil {
			return h, err
		}
		if err := in.fill(); err != nil {
			return h, err
		}
	}
}

// readFrame decodes the next frame into f. The payload is valid until the next call.
func (in *frameReader) readFrame(f *wire.Frame) error {
	for {
		n, err := f.DecodeFirst(in.buf[in.used:])
		if in.used += n; n > 0 || err != nil {
			return err
		}
		if err := in.fill(); err != nil {
			return err
		}
	}
}
