package client

import (
	"errors"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// life is what the sweep knows of a client's reader.
type life = uint32

const (
	lifeSilent life = iota // waiting, and nothing was read since the last sweep
	lifeHeard              // waiting, and something was read
	lifeBusy               // not waiting: it handles input, or Session.Down blocks it; the client does not have to answer pings
)

// sharedFrom is the size from which a message for one client is kept as a pipe.Shared too. Such a message is not copied when
// others are queued behind it, and it gets extra time.
const sharedFrom = 64<<10 + 1

// unreliableMark is how many bytes may wait for a client before unreliable messages to it are dropped.
const unreliableMark = 64 << 10

// client is one client and its connection. It has the rules that hold for all of them: limits, tokens, pings, rates, close
// reasons and the memory that counts. Its transport reads and writes the bytes of a protocol. One goroutine reads, and waits with a
// small stack and without a buffer. Everything to the client goes through w, from any goroutine. client implements Out.
type client struct {
	srv     *Server
	t       transport
	hs      *handshake // until the client has joined; the reader's
	pc      *pipe.Conn // rd and w stand on it, or on TLS over it
	rd      *pipe.Reader
	w       *pipe.Writer
	session Session
	via     string // the name of the transport, such as "websocket"
	addr    netip.Addr
	app     wire.AppID // counted against the app's limit after the client has joined
	term    *term      // nil if the session may outlast the token
	pace    pace       // the reader's own
	max     int32      // bytes of a message
	held    int32      // bytes of an unfinished message that the memory budget counts; used by the reader only
	slot    int32      // place in the wheel, -1 when not there

	paced     bool // pace applies
	quiet     bool // TCP keepalive instead of pings
	missed    uint8
	renewed   bool // the next reader goroutine takes over; used by the reader only, like the next two
	undrained bool // session.Down was called since the last Drained
	reply     bool // a reply is queued that only this reader flushes

	life   atomic.Uint32
	grown  atomic.Bool   // the reader's stack has carried a message
	renew  atomic.Bool   // the sweep asks for a reader with a fresh stack
	midway atomic.Bool   // a fragment of an unfinished message has come since the last sweep
	closed atomic.Uint32 // the code of the first Close, 0 while open
	why    atomic.Pointer[string]
}

// Reasons for the end of a session that are no wire.Code.
const (
	whyGone   = "gone"   // the connection ended without a close frame
	whyClient = "client" // the client sent a close frame
	whyIdle   = "idle"   // nothing was heard for two pings
	whySlow   = "slow"   // it did not take what was sent to it
	whyMemory = "memory" // the node's buffer memory was used up, and this client used the most
	whyPanic  = "panic"
	whyOwn    = "own_code" // the backend closed it with a code of its own
)

// queue appends to what is sent to the client, unless it has been closed. add must not block.
func (c *client) queue(add func(b []byte) []byte) {
	b := c.w.Acquire()
	if c.closed.Load() == 0 {
		b = add(b)
	}
	c.w.Release(b)
}

// Registered queues the confirmation that the client has joined, in the form of its protocol.
func (c *client) Registered() { c.queue(c.t.appendJoined) }

// Deliver queues one message.
func (c *client) Deliver(payload []byte, unreliable bool) {
	if len(payload) < sharedFrom {
		c.deliver(payload, nil, unreliable)
		return
	}
	m := c.srv.d.Memory.Share(c.app.Hash(), payload)
	c.deliver(m.Bytes(), m, unreliable)
	m.Release()
}

// DeliverShared queues a message that several clients get.
func (c *client) DeliverShared(m *pipe.Shared, unreliable bool) { c.deliver(m.Bytes(), m, unreliable) }

// deliver queues one message. If m is not nil, payload belongs to m and is not copied.
func (c *client) deliver(payload []byte, m *pipe.Shared, unreliable bool) {
	b := c.w.Acquire()
	switch {
	case c.closed.Load() != 0:
	case unreliable && c.t.sendDatagram(payload):
	case unreliable && len(b)+c.pc.Pending() > unreliableMark:
		c.srv.count.unreliable.Add(1)
	default:
		b = c.t.appendMessage(b, payload, m, unreliable)
	}
	c.w.Release(b)
}

// Acked tells a native client that its messages up to seq have been handled.
func (c *client) Acked(seq uint64) { c.control(wire.Frame{Type: wire.Ack, Seq: seq}) }

// Lost tells a native client that its messages from to to-1 are lost, and that those before have been handled.
func (c *client) Lost(from, to uint64) {
	c.control(wire.Frame{Type: wire.Lost, Index: from, Seq: to})
}

// Gap tells a native client that messages before the next one may be missing.
func (c *client) Gap() { c.control(wire.Frame{Type: wire.Gap}) }

// Repeat asks a native client to send its messages again from number next on.
func (c *client) Repeat(next uint64) { c.control(wire.Frame{Type: wire.Repeat, Seq: next}) }

// Repeats reports whether the reader has not applied the last Repeat yet.
func (c *client) Repeats() bool { return c.t.repeats() }

// Alive sends a heartbeat to a native client.
func (c *client) Alive() {
	c.control(wire.Frame{Type: wire.Heartbeat})
	c.Flush()
}

// control queues a frame that is no message. Legacy clients do not get it.
func (c *client) control(f wire.Frame) {
	c.queue(func(b []byte) []byte { return c.t.appendControl(b, f) })
}

// ping asks a silent client whether it is there.
func (c *client) ping() {
	c.queue(c.t.appendPing)
	c.Flush()
}

// Flush sends what is queued. It ignores errors, because the reader gets one too when the connection ends.
func (c *client) Flush() { _ = c.w.Flush() }

// Queued returns how many bytes wait for the client.
func (c *client) Queued() int { return c.w.Queued() }

// Close tells the client why, once, and ends the connection after the queued bytes. A backend may have chosen the code and the
// reason. A code that no close frame may carry becomes 1000, and a reason that is not UTF-8 is repaired.
func (c *client) Close(code wire.Code, reason string) {
	if !code.Sendable() {
		code = wire.CodeNormal
	}
	why := code.String()
	if !code.Known() {
		why = whyOwn // backends have thousands to choose from, and labels must be few
	}
	c.end(code, strings.ToValidUTF8(reason, "\ufffd"), why)
}

// end closes with a counted reason of its own.
func (c *client) end(code wire.Code, reason, why string) {
	if reason == "" {
		reason = code.Reason()
	}
	b := c.w.Acquire()
	if !c.closed.CompareAndSwap(0, uint32(code)) {
		c.w.Release(b)
		return
	}
	c.why.Store(&why)
	c.w.Release(c.t.appendClose(b, code, reason))
	c.w.CloseAfterFlush(c.srv.cfg.Linger)
}

// run is the reader. It waits for input at most a few calls deep, and handles messages before it waits. So its stack stays at the
// 2 KiB that a goroutine begins with.
func (c *client) run() {
	defer c.leave()
	for {
		need, ok := c.consume()
		if !ok {
			return
		}
		c.life.Store(lifeHeard)
		_, err := c.rd.Fill(need)
		if err != nil {
			if c.fresh(err) {
				return
			}
			break
		}
		c.life.Store(lifeBusy)
	}
}

// fresh hands the session to a new goroutine with a small stack, if the sweep has asked for that. The sweep asks when a session is
// silent after it was used.
func (c *client) fresh(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) || !c.renew.Swap(false) {
		return false
	}
	c.renewed = true
	c.grown.Store(false)
	_ = c.pc.SetReadDeadline(time.Time{})
	return true
}

// leave ends the session. Whatever has happened, it calls Session.Leave once and closes the connection.
func (c *client) leave() {
	if r := recover(); r != nil {
		c.srv.panicked(r)
		c.end(wire.CodeInternal, "", whyPanic)
	}
	if c.renewed {
		c.renewed = false
		go c.run()
		return
	}
	c.life.Store(lifeBusy)
	c.srv.wheel.remove(c)
	c.depart()
	c.hangUp()
}

// depart calls Session.Leave. If that panics, the connection is closed all the same.
func (c *client) depart() {
	defer func() {
		if r := recover(); r != nil {
			c.srv.panicked(r)
		}
	}()
	if c.session != nil {
		c.session.Leave()
	}
}

// hangUp waits for the client to close as well if it got a close frame, and releases everything.
func (c *client) hangUp() {
	for c.closed.Load() != 0 {
		c.Flush() // cuts a client for which something waits too long
		_ = c.pc.SetReadDeadline(time.Now().Add(c.srv.cfg.Linger))
		b, err := c.rd.Buffered(), error(nil)
		for ; err == nil; b, err = c.rd.Fill(1) {
			c.rd.Discard(len(b))
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || c.srv.isEnding() {
			break // otherwise the Conn closes itself when the client has everything or has stopped reading
		}
	}
	why := c.reason()
	_ = c.pc.Close()
	c.rd.Discard(len(c.rd.Buffered()))
	c.t.release()
	if c.session != nil {
		c.srv.count.closed.Add(why, 1)
		c.srv.perApp.Release(c.app)
		c.srv.count.sessions.Add(c.via, -1)
	}
	c.srv.departed(c.addr)
}

// reason is why the session ended, for the counter.
func (c *client) reason() string {
	switch err := c.pc.Err(); {
	case errors.Is(err, pipe.ErrSlow):
		return whySlow
	case errors.Is(err, pipe.ErrMemory):
		return whyMemory
	}
	if why := c.why.Load(); why != nil {
		return *why
	}
	return whyGone
}

// consume handles every whole message that is there and returns how many unread bytes it takes to go on; false ends
// the session.
func (c *client) consume() (need int, ok bool) {
	if c.closed.Load() != 0 {
		return 0, false
	}
	used, need, ok := c.t.read(c.rd.Buffered())
	c.rd.Discard(used)
	c.account()
	c.settle()
	if c.paced && used > 0 {
		if wait := c.pace.check(&c.srv.cfg, c.srv.d.Clock.Now(), used); wait > 0 {
			c.pause(wait)
		}
	}
	return need, ok && c.closed.Load() == 0
}

// account charges an unfinished message to the memory budget.
func (c *client) account() {
	n := int32(c.t.held())
	if n <= sessionBuffer {
		n = 0
	}
	if n != c.held {
		c.pc.Hold(int(n - c.held))
		c.held = n
	}
}

// settle flushes what the input has caused.
func (c *client) settle() {
	if c.undrained {
		c.undrained = false
		c.session.Drained()
	}
	if c.reply {
		c.reply = false
		c.Flush()
	}
}

// down passes one message to the session. It returns false if the session has ended.
func (c *client) down(payload []byte) bool {
	c.undrained = true
	if !c.grown.Load() {
		c.grown.Store(true)
	}
	if err := c.session.Down(payload); err != nil {
		c.Close(wire.CodeGoingAway, "")
		return false
	}
	return true
}

// ended handles the wish of a client to end its session.
func (c *client) ended(code wire.Code) bool {
	c.end(code, "", whyClient)
	return false
}
