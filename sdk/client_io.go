package sdk

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// heartbeatInterval is the time between a quiet client's heartbeats. It is short enough for the client to notice a silent node, and
// reconnect, within a backend's default RejoinWait.
const heartbeatInterval = 6 * time.Second

// outbox writes the outgoing frames of one connection. It buffers control frames and unreliable messages, which end with the connection,
// and takes the reliable messages from queue.
type outbox struct {
	queue *sendQueue
	t     dial.Transport
	ready chan struct{} // has a value if writeLoop may have something new to write
	watch silenceWatch

	mu               sync.Mutex // guards the fields below
	controlFrames    []byte     // whole frames that wait for the next batch
	unreliableFrames []byte     // frames of unreliable messages that wait; emptied if a new one would take it beyond maxUnreliableBytes
	seq              uint64     // number of the last unreliable message; each connection starts at 1
}

func (o *outbox) wake() {
	chans.Wake(o.ready)
}

// sendControl queues a control frame ahead of all messages, and wakes writeLoop.
func (o *outbox) sendControl(f *wire.Frame) {
	o.mu.Lock()
	o.controlFrames = wire.AppendFrame(o.controlFrames, f)
	o.mu.Unlock()
	o.wake()
}

// sendHeartbeat queues a heartbeat, and asks again for an acknowledgement that Flush waits for. It returns how long a slow network
// needs to upload the largest sent but unacknowledged message, because the node may stay silent for that long.
func (o *outbox) sendHeartbeat() time.Duration {
	o.sendControl(&wire.Frame{Type: wire.Heartbeat})
	o.queue.askForAck()
	return time.Duration(o.queue.largestSent()) * time.Second / slowestUpload
}

// sendUnreliable gives data the next unreliable sequence number, and sends it as a datagram if possible. Otherwise it queues data for the
// stream. If that queue is full, data replaces all queued unreliable messages.
func (o *outbox) sendUnreliable(data []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seq++
	f := wire.Frame{Type: wire.Data, Flags: wire.Unreliable, Seq: o.seq, Payload: data}
	if d := o.t.Datagrams(); d != nil {
		fits := d.SendDatagram(&f)
		if fits {
			return
		}
	}

	if len(o.unreliableFrames)+len(data) > maxUnreliableBytes {
		o.unreliableFrames = o.unreliableFrames[:0]
	}
	o.unreliableFrames = wire.AppendFrame(o.unreliableFrames, &f)
	o.wake()
}

// writeLoop writes queued frames and heartbeats, and returns once ended is closed. If ctx is canceled, it sends a Close
// frame and closes the transport, which stops the reader. A write error also closes the transport.
func (o *outbox) writeLoop(ctx context.Context, ended <-chan struct{}) {
	beat := time.NewTicker(heartbeatInterval)
	defer beat.Stop()

	var b []byte
	for {
		var hasMessages bool
		b, hasMessages = o.nextBatch(b[:0])
		if hasMessages {
			lone := o.watch.use(true)
			if lone { // the message's acknowledgement tests the connection, so the heartbeat can wait
				beat.Reset(heartbeatInterval)
			}
		}

		if len(b) > 0 {
			if err := o.t.Send(b); err != nil {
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

// nextBatch moves the next frames to write from their queues to the end of b. Control frames come first, then unreliable messages, then
// whole reliable messages up to about writeBatch bytes. hasMessages reports whether the batch has more than control frames.
func (o *outbox) nextBatch(b []byte) (_ []byte, hasMessages bool) {
	o.mu.Lock()
	hasMessages = len(o.unreliableFrames) > 0
	b = append(append(b, o.controlFrames...), o.unreliableFrames...)
	o.controlFrames = o.controlFrames[:0]
	o.unreliableFrames = o.unreliableFrames[:0]
	o.mu.Unlock()
	before := len(b)
	b = o.queue.appendUnsent(b)
	return b, hasMessages || len(b) > before
}

// frameReader splits a transport's byte stream into frames. One goroutine uses it at a time.
type frameReader struct {
	t     dial.Transport
	buf   []byte        // received bytes
	used  int           // length of the part of buf that is decoded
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

// unread puts encoded frames back in front of the buffered input, so that readFrame returns them next.
func (in *frameReader) unread(frames []byte) {
	in.buf = slices.Concat(frames, in.buf[in.used:])
	in.used = 0
}

func (in *frameReader) readHello() (wire.Hello, error) {
	for {
		h, n, err := wire.ParseHello(in.buf[in.used:])
		in.used += n
		if n > 0 || err != nil {
			return h, err
		}
		if err := in.fill(); err != nil {
			return h, err
		}
	}
}

// readFrame decodes the next frame into f, and blocks on the transport until that frame is whole. The payload is valid until the next call.
func (in *frameReader) readFrame(f *wire.Frame) error {
	for {
		n, err := f.DecodeFirst(in.buf[in.used:])
		in.used += n
		if n > 0 || err != nil {
			return err
		}
		if err := in.fill(); err != nil {
			return err
		}
	}
}
