package client

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
)

const (
	// readAheadDelay is how long the reader must be blocked before a second goroutine reads the socket.
	readAheadDelay = 10 * time.Millisecond
	// readAheadLimit is the size at which a readAhead stops reading, which is that of the largest pooled buffer. For a larger
	// frame, the limit is the frame's size plus readAheadMargin.
	readAheadLimit  = 1 << 20
	readAheadMargin = 64 << 10
	// pongInterval is the time between unsolicited pongs.
	pongInterval = time.Second
	// answerDelay is how long after a native client's input the node shows that it is alive, while the reader is blocked. The delay limits
	// the writes, and a reader that resumes sooner causes none.
	answerDelay = 500 * time.Millisecond
)

// readAhead keeps a client from giving up while its reader is blocked: waiting for a backend, by backpressure or by a rate limit.
//
// A goroutine reads the client's frames into a bounded queue and answers the WebSocket pings among them. It turns each answered ping
// into a pong, which the reader later ignores. Pings behind a full queue are out of reach, so the client then gets unsolicited
// pongs, which RFC 6455 §5.5.3 allows as a heartbeat.
//
// A native client gets a sign of life soon after any input, because that may contain a heartbeat. The router's heartbeats are not enough,
// since a busy node delays them.
//
// The reader stops that goroutine before it touches the queue or the socket, so no lock is needed.
type readAhead struct {
	c            *client      // its field ahead points back here until close
	joinedNative bool         // the client is native, and had joined when the reader was blocked
	queue        *pipe.Reader // the input that follows the bytes in c.rd
	scanned      int          // length of the whole frames at the start of the queue, whose pings are answered
	largest      int          // size of the largest frame so far, up to the client's message limit
	lastPong     time.Time    // when the last pong was due, or else when the reader was first blocked

	answer    *time.Timer // sends the sign of life; nil before the first one
	answerDue atomic.Bool // the timer answer is running

	timer         *time.Timer   // starts the goroutine; nil while the readAhead is stopped
	stopping, end chan struct{} // the reader closes stopping, and the goroutine closes end
}

func (c *client) Waiting() {
	c.pc.LeaveLoop()
	c.pc.ReleaseSlot()
	if c.expiry != nil {
		c.expiry.readerWaited.Store(true)
	}

	joinedNative := c.transport.isNative() && c.hs == nil
	if !c.transport.isWebSocket() && !joinedNative {
		return
	}

	if c.ahead == nil {
		c.ahead = newReadAhead(c)
	}
	if a := c.ahead; a.timer == nil {
		a.joinedNative = joinedNative
		_ = c.pc.SetReadDeadline(time.Time{}) // a join may wait for longer than the handshake timeout
		a.stopping = make(chan struct{})
		a.end = make(chan struct{})
		a.timer = time.AfterFunc(readAheadDelay, a.run)
	}
}

// newReadAhead returns the readAhead of c, after answering the pings that the reader has already buffered. It moves an incomplete last
// frame to the queue, so that the queue starts with a frame.
func newReadAhead(c *client) *readAhead {
	a := &readAhead{c: c, queue: c.rd.Sibling(), lastPong: time.Now()}
	buffered := c.rd.Buffered()
	whole := int(c.handled) + a.answerPings(buffered[c.handled:])
	a.queue.Append(buffered[whole:])
	c.rd.Truncate(whole)
	return a
}

// run reads input into the queue and answers the pings in it, until the queue is full. From then on it sends a WebSocket an unsolicited
// pong in each pongInterval, or returns if TCP's keepalive replaces the client's pings. A native client gets signs of life throughout. run
// ends when the reader calls stop, or the connection fails.
func (a *readAhead) run() {
	defer close(a.end)
	defer a.c.closeOnPanic()
	for !a.isFull() {
		a.answerSoon()
		b, err := a.queue.Fill(len(a.queue.Buffered()) + 1)
		if err != nil {
			return // the reader gets the end of the connection from its own read
		}
		a.scanned += a.answerPings(b[a.scanned:])
	}

	for !a.c.live.keepAliveOnly {
		a.answerSoon()
		select {
		case <-a.stopping:
			return
		case <-time.After(time.Until(a.lastPong.Add(pongInterval))):
			a.queuePong(nil)
			if err := a.c.w.Flush(); err != nil {
				return
			}
		}
	}
}

// isFull reports whether reading must stop, because the queue has readAheadLimit bytes, or the largest frame plus readAheadMargin if that
// is more. The queue must not cause evictions, so the limit is only sessionBufferSize once half of the memory budget is used.
func (a *readAhead) isFull() bool {
	size := len(a.queue.Buffered())
	return size >= max(readAheadLimit, a.largest+readAheadMargin) ||
		size >= sessionBufferSize && a.c.srv.deps.Memory.HalfUsed()
}

// answerPings answers the pings among the whole frames at the start of b, and turns each into a pong in place, so that the reader does not
// answer it again. It returns the length of the whole frames, and leaves all validation to the reader. Without a WebSocket, all of b counts
// as whole.
func (a *readAhead) answerPings(b []byte) (whole int) {
	if !a.c.transport.isWebSocket() {
		return len(b)
	}

	answered := false
	for {
		frame := b[whole:]
		headSize, size := frameSize(frame)
		a.largest = max(a.largest, int(min(size, uint64(a.c.maxMessage))))
		if len(frame) < headSize || size > uint64(len(frame)-headSize) {
			break
		}

		if frame[0] == 0x80|byte(ws.OpPing) && frame[1]&0x80 != 0 && headSize == shortHeadSize {
			payload := frame[headSize:][:size]
			ws.Cipher(payload, [4]byte(frame[2:]), 0)
			a.queuePong(payload)
			frame[0] = 0x80 | byte(ws.OpPong)
			answered = true
		}
		whole += headSize + int(size)
	}

	if answered {
		a.c.Flush()
	}
	return whole
}

// shortHeadSize is the header size of a masked frame with at most 125 bytes of payload.
const shortHeadSize = 6

// frameSize returns the header and payload sizes of the masked WebSocket frame that starts b. The payload size is valid only if b has
// the whole header.
func frameSize(b []byte) (headSize int, size uint64) {
	switch {
	case len(b) < shortHeadSize:
		return shortHeadSize, 0
	case b[1]&0x7f < 126:
		return shortHeadSize, uint64(b[1] & 0x7f)
	case b[1]&0x7f == 126:
		return shortHeadSize + 2, uint64(binary.BigEndian.Uint16(b[2:]))
	case len(b) < shortHeadSize+8:
		return shortHeadSize + 8, 0
	}
	return shortHeadSize + 8, binary.BigEndian.Uint64(b[2:])
}

// answerSoon schedules a sign of life for a native client that has joined, to be sent after answerDelay, unless one is already scheduled.
// Unlike a heartbeat, that frame causes no reply.
func (a *readAhead) answerSoon() {
	if !a.joinedNative {
		return
	}
	wasDue := a.answerDue.Swap(true)
	if wasDue {
		return
	}
	a.answer = time.AfterFunc(answerDelay, func() {
		defer a.c.closeOnPanic()
		a.answerDue.Store(false)
		a.c.queue(a.c.transport.appendSignOfLife)
		a.c.Flush()
	})
}

func (a *readAhead) queuePong(payload []byte) {
	a.lastPong = time.Now()
	if a.c.transport.isWebSocket() {
		a.c.queue(func(b []byte) []byte { return appendMessage(b, ws.OpPong, payload) })
	}
}

// stop keeps the goroutine that reads ahead from starting, or interrupts it and waits for it. If the goroutine has run, stop also clears
// the read deadline.
func (a *readAhead) stop() {
	if a.timer == nil {
		return
	}
	prevented := a.timer.Stop()
	if !prevented {
		close(a.stopping)
		_ = a.c.pc.SetReadDeadline(time.Unix(1, 0))
		<-a.end
		_ = a.c.pc.SetReadDeadline(time.Time{})
	}
	a.timer = nil
}

// resume stops reading ahead, and passes queued input to the client's reader, which needs need bytes to continue. It passes about one
// read's worth at a time, so that the rate limits keep their effect. Once no whole frame is left, it passes the rest and closes the
// readAhead, so that the reader returns to the socket.
func (a *readAhead) resume(need int) {
	a.stop()
	rd := a.c.rd
	queued := a.queue.Buffered()
	if a.scanned == 0 {
		rd.Append(queued)
		a.close()
		return
	}

	n := min(a.scanned, max(need-len(rd.Buffered()), sessionBufferSize))
	rd.Append(queued[:n])
	a.queue.Discard(n)
	a.scanned -= n
}

// close stops reading ahead, cancels a pending sign of life, discards the queue and detaches a from its client. a may be nil.
func (a *readAhead) close() {
	if a != nil {
		a.stop()
		if a.answer != nil {
			a.answer.Stop()
		}
		a.queue.Close()
		a.c.ahead = nil
	}
}
