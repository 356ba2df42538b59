package client

import (
	"cmp"
	"errors"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// Values of client.readState.
const (
	readerSilent = iota // the reader has received nothing since the last sweep
	readerActive        // the reader has received input since the last sweep, and is waiting for more
	readerBusy          // the reader is handling input, so the sweep sends no pings
)

// client is one client connection. It implements [Out] and the logic that all protocols share, such as rate limiting and
// closing. One goroutine at a time, called the reader, reads from the connection. Any goroutine may write.
type client struct {
	identity

	srv           *Server
	transport     transport
	hs            *handshake // nil once the client has joined; owned by the reader
	pc            *pipe.Conn // the connection underneath rd, w and any TLS layer
	rd            *pipe.Reader
	w             *pipe.Writer
	ahead         *readAhead // nil unless the reader is or was just blocked; owned by the reader
	session       Session
	transportName string // for example "websocket"
	addr          netip.Addr
	app           wire.AppID // the session counts against this app's Config.ConnsPerApp limit
	places        entrance.AppPlaces
	expiry        *tokenExpiry      // nil for legacy clients, whose sessions outlast their tokens
	throttle      entrance.Throttle // owned by the reader
	resume        func()            // runReader, which would otherwise be allocated each time that the reader parks
	measured      measured
	rtt           roundTrip
	maxMessage    int32 // in bytes
	chargedBytes  int32 // bytes charged to the memory budget; owned by the reader
	handled       int32 // bytes of rd up to the end of the WebSocket message being handled; owned by the reader
	wheelIndex    int32 // position in the server's timing wheel; -1 if not in the wheel

	stale *pipe.StaleFilter // nil until the first unreliable message; guarded by the lock of w

	rateLimited   bool
	keepAliveOnly bool // use TCP keepalive instead of pings
	missedPings   uint8

	// Owned by the reader.
	leaveCode         wire.Code // not 0 once the client has announced that it leaves; does not change afterwards
	sessionNeedsFlush bool      // messages to the backend are waiting for Session.TakeUnflushed
	repliesNeedFlush  bool      // replies to the client are waiting for Flush

	readState  atomic.Uint32
	midMessage atomic.Bool                  // part of an unfinished message arrived since the last sweep
	gaveUp     atomic.Bool                  // the client has closed its WebSocket without ending its session
	sentGoAway atomic.Bool                  // the server has asked the client to connect to another node
	closed     atomic.Pointer[closeDetails] // from the first call to Close; nil while the connection is open
}

// closeDetails records why the server closed a connection.
type closeDetails struct {
	code   wire.Code
	reason string
	label  string // reason label of the close metric
	kicked bool   // closed through Out.Kick
}

// Metric labels for sessions that end without a standard close code.
const (
	labelGone   = "gone"   // the connection ended without a close frame
	labelClient = "client" // the client sent a close frame
	labelIdle   = "idle"   // the client missed two pings
	labelSlow   = "slow"   // the client read too slowly
	labelMemory = "memory" // the memory budget evicted the client
	labelPanic  = "panic"
	labelCustom = "own_code" // the backend used a custom close code
)

func (c *client) Close(code wire.Code, reason string) { c.close(newCloseDetails(code, reason)) }

func (c *client) Kick(code wire.Code, reason string) {
	details := newCloseDetails(code, reason)
	details.kicked = true
	c.close(details)
}

// newCloseDetails replaces invalid codes and invalid UTF-8, because the code and reason may come from a backend.
func newCloseDetails(code wire.Code, reason string) *closeDetails {
	if !code.Sendable() {
		code = wire.CodeNormal
	}
	label := code.String()
	if !code.Known() {
		label = labelCustom // keeps the number of metric labels small
	}
	return &closeDetails{code: code, reason: strings.ToValidUTF8(reason, "\ufffd"), label: label}
}

// closeWithLabel is like Close, but lets the caller choose the reason label of the close metric.
func (c *client) closeWithLabel(code wire.Code, reason, label string) {
	c.close(&closeDetails{code: code, reason: reason, label: label})
}

// close sends a close frame after the queued bytes. Only the first call has an effect.
func (c *client) close(details *closeDetails) {
	details.reason = cmp.Or(details.reason, details.code.Reason())
	b := c.w.Acquire()
	if !c.closed.CompareAndSwap(nil, details) {
		c.w.Release(b)
		return
	}
	if t, ok := c.transport.(*legacyTCP); ok && len(t.delayed) > 0 {
		c.w.Release(b)
		c.Flush()
		return // endPause sends the delayed frames and completes the close
	}
	c.w.Release(c.transport.appendClose(b, details.code, details.reason))
	c.w.CloseAfterFlush(c.srv.cfg.Linger)
}

// endSession leaves the session and closes the connection. It is the last thing that the last reader does.
func (c *client) endSession() {
	c.pc.LeaveLoop()
	if c.leaveCode != 0 {
		c.finishLeaving()
	}
	c.readState.Store(readerBusy)
	c.srv.wheel.remove(c)
	c.leaveSession()
	c.teardown()
}

func (c *client) leaveSession() {
	defer func() {
		if r := recover(); r != nil {
			c.srv.LogPanic(r)
		}
	}()
	c.session.Leave(c.mayResume())
}

// mayResume reports whether an SDK client would reconnect after this connection has ended. After GoAway, a client closes the
// connection normally, and the close can reach the backend before the client's new session.
func (c *client) mayResume() bool {
	closed := c.closed.Load()
	if closed != nil && closed.label == labelClient {
		return c.sentGoAway.Load() || c.gaveUp.Load()
	}
	return closed == nil || closed.code.Reconnect() != wire.ReconnectNever
}

// teardown closes the connection and releases its resources. If the server sent a close frame, teardown first waits for the
// client to close its end.
func (c *client) teardown() {
	c.ahead.close()
	c.recordDisconnect()
	if closed := c.closed.Load(); closed != nil && closed.code == wire.CodeTooBig && closed.label != labelClient {
		c.srv.warnOfSize(c.app, closed.reason)
	}
	for c.closed.Load() != nil {
		c.Flush() // Flush also enforces MaxDelay, so a slow client cannot block teardown
		_ = c.pc.SetReadDeadline(time.Now().Add(c.srv.cfg.Linger))
		err := discardInput(c.rd)
		if !errors.Is(err, os.ErrDeadlineExceeded) || c.srv.conns.isStopping() {
			break // the connection has ended, or the server is stopping
		}
	}
	label := c.closeReasonLabel()
	_ = c.pc.Close()
	c.rd.Close()
	c.transport.release()
	if c.session != nil {
		c.srv.counters.Closed.Add(label, 1)
		c.srv.apps.Release(c.app, c.places)
		c.srv.counters.Sessions.Add(c.transportName, -1)
	}
	c.srv.connClosed(c.addr)
}

// discardInput reads until an error occurs, and returns that error.
func discardInput(rd *pipe.Reader) error {
	for {
		rd.Discard(len(rd.Buffered()))
		if _, err := rd.Fill(1); err != nil {
			return err
		}
	}
}

// closeReasonLabel returns the metric label that describes why the connection ended.
func (c *client) closeReasonLabel() string {
	switch err := c.pc.Err(); {
	case errors.Is(err, pipe.ErrSlow):
		return labelSlow
	case errors.Is(err, pipe.ErrMemory):
		return labelMemory
	}
	if closed := c.closed.Load(); closed != nil {
		return closed.label
	}
	return labelGone
}

// transport encodes and decodes one client protocol.
//
// Only the reader calls read and partialSize. The append methods run while the client's Writer is locked.
// They must not block or call any Writer method except Append.
type transport interface {
	// read handles the complete messages in b and returns the number of bytes consumed. If ok is false, the caller must stop
	// reading. Otherwise it must buffer at least need bytes before the next call. Until the client has joined, read passes
	// messages to the handshake.
	read(b []byte) (used, need int, ok bool)
	// partialSize returns the capacity of the reassembly buffers.
	partialSize() int

	// appendJoined appends the confirmation that the client has joined.
	appendJoined(b []byte) []byte
	// appendMessage appends one message. If m is not nil, payload is m.Bytes() and need not be copied.
	appendMessage(b, payload []byte, m *pipe.Shared, unreliable bool) []byte
	// appendPing appends a frame that the client must reply to, if the protocol has pings.
	appendPing(b []byte) []byte
	// appendClose appends a close frame, if the protocol has close frames.
	appendClose(b []byte, code wire.Code, reason string) []byte

	// release stops timers and recycles buffers after the connection has closed.
	release()
}

// closeOnPanic recovers and logs a panic, and closes the connection. Defer it in code that runs outside the client's reader
// goroutine.
func (c *client) closeOnPanic() {
	if p := recover(); p != nil {
		c.srv.LogPanic(p)
		_ = c.pc.Close()
	}
}
