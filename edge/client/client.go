package client

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// client is one client connection. It implements [entrance.Out] and the logic that all protocols share, such as rate limiting and
// closing. One goroutine at a time, called the reader, reads from the connection. Any goroutine may write.
type client struct {
	// These fields have the client's identity, connection, session and limits. The handshake sets them, and none changes after the join.
	identity
	srv           *Server
	transport     transport
	pc            *pipe.Conn // the connection underneath rd, w and any TLS layer
	w             *pipe.Writer
	session       entrance.Session   // nil until Router.Join has succeeded, and so for a rejected client
	transportName string             // for example "websocket"
	addr          netip.Addr         // the address that the connection is counted against, until teardown
	app           wire.AppID         // zero until the URL, the first frame or the token has named it
	places        entrance.AppPlaces // held in the app's limits; teardown releases them if there is a session
	expiry        *tokenExpiry       // nil for Hathora's clients, whose sessions outlast their tokens
	resume        func()             // runReader, which would otherwise be allocated each time that the reader parks
	maxMessage    int32              // the size limit of a message, in bytes; the app's limit once the client is admitted
	rateLimited   bool               // throttle applies

	// These fields have the state of reading: buffered input, pending flushes, the rate limit and the client's leave. The reader owns them.
	// They are ordered to avoid padding, which would cost memory for every idle client.
	sessionNeedsFlush bool              // messages to the backend are waiting for Session.TakeUnflushed
	repliesNeedFlush  bool              // replies to the client are waiting for Flush
	hs                *handshake        // nil once the client has joined
	rd                *pipe.Reader      // has the input that is not yet handled
	ahead             *readAhead        // nil unless the reader is or was just blocked
	throttle          entrance.Throttle // the rate of the stream's input
	chargedBytes      int32             // of the reassembly buffers, as charged to the memory budget
	handled           int32             // bytes of rd up to the end of the WebSocket message being handled; 0 between reads
	leaveCode         wire.Code         // not 0 once the client has announced that it leaves; does not change afterwards

	wheelIndex int32             // position in the server's timingWheel, whose lock guards it; -1 outside
	stale      *pipe.StaleFilter // nil until the first unreliable message; guarded by the lock of w
	nextProbe  *client           // the next in the probeQueue, whose lock guards it; nil outside
	probeDue   uint32            // the step at which the client leaves the probeQueue; guarded by its lock

	// These fields record how the connection ends, whether it is alive, and its traffic. They are safe for concurrent use.
	midMessage atomic.Bool                  // part of an unfinished message arrived since the last sweep
	gaveUp     atomic.Bool                  // the client has closed its WebSocket without ending its session
	sentGoAway atomic.Bool                  // the server has asked the client to connect to another node
	closed     atomic.Pointer[closeDetails] // from the first call to Close, under the lock of w; nil while the connection is open
	live       liveness                     // the pings, and the round trip that they measure
	measured   measured                     // the traffic that has already been passed to the recorder
}

// closeDetails records why the server closed a connection: the code, the reason, the metric label, and whether it was a kick. It does not
// change once it is in client.closed.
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
	labelClaims = "claims" // the client renewed its token with other claims
	labelPanic  = "panic"
	labelCustom = "own_code" // the backend used a custom close code
)

func (c *client) Close(code wire.Code, reason string) { c.close(newCloseDetails(code, reason)) }

func (c *client) Kick(code wire.Code, reason string) {
	details := newCloseDetails(code, reason)
	details.kicked = true
	c.close(details)
}

// highestMessageLimit is the largest value of --max-message.
const highestMessageLimit = 15 << 20

// rejectMessage closes the connection with code after an invalid message. For CodeTooBig, the reason names limit and advises what to
// change: to shorten the token before the login, and otherwise to send smaller messages or, if possible, to raise --max-message.
func (c *client) rejectMessage(code wire.Code, limit int) {
	if code != wire.CodeTooBig {
		c.Close(code, "")
		return
	}
	advice := "send smaller messages, or run 'trunkline apps set --max-message'"
	if c.hs != nil && c.user == "" {
		advice = "it is fixed before the login, so put less data in the token"
	} else if limit >= highestMessageLimit {
		advice = "send smaller messages, because --max-message can be no higher"
	}
	c.Close(code, fmt.Sprintf("Message exceeds the limit of %d bytes; %s", limit, advice))
}

// refuse closes the connection with the code and reason of a refused admission.
func (c *client) refuse(why *entrance.Refusal) {
	details := newCloseDetails(why.Code, why.Reason)
	details.kicked = why.ByBackend
	c.close(details)
}

// rejectToken closes the connection because of its token. A native client that has already joined waits for its login method to return.
func (c *client) rejectToken(err error) {
	refusal := entrance.RefuseToken(err)
	n, isNative := c.transport.(*native)
	if isNative && (n.resumed || c.session != nil) && errors.Is(err, entrance.ErrLoginOff) {
		refusal.Code = wire.CodeTryLater
	}
	c.refuse(refusal)
}

// finishLeaving closes the connection with the code that the client gave when it began to leave, and records the client as the cause.
func (c *client) finishLeaving() { c.closeWithLabel(c.leaveCode, "", labelClient) }

func (c *client) isOpen() bool { return c.closed.Load() == nil && c.pc.Err() == nil }

// newCloseDetails returns the record of a close, with its metric label. It replaces an invalid code with CodeNormal, and repairs invalid
// UTF-8, because the code and reason may come from a backend.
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

// closeWithLabel closes the connection with code and reason as they are given, and counts it in the close metric under label.
func (c *client) closeWithLabel(code wire.Code, reason, label string) {
	c.close(&closeDetails{code: code, reason: reason, label: label})
}

// close records details as the cause of the close, queues a close frame after the queued bytes, and has the connection closed once they are
// flushed. A transport that defers the close is only flushed, and closes later by itself. Only the first call has an effect.
func (c *client) close(details *closeDetails) {
	details.reason = cmp.Or(details.reason, details.code.Reason())
	b := c.w.Acquire()
	isFirst := c.closed.CompareAndSwap(nil, details)
	if !isFirst {
		c.w.Release(b)
		return
	}

	if c.transport.defersClose() {
		c.w.Release(b)
		c.Flush()
		return
	}

	c.w.Release(c.transport.appendClose(b, details.code, details.reason))
	c.w.CloseAfterFlush(c.srv.cfg.Linger)
}

// endSession takes the client out of its event loop and the timingWheel, leaves the session, and closes and releases the connection. The
// client's reader calls it as its final step.
func (c *client) endSession() {
	c.pc.LeaveLoop()
	if c.leaveCode != 0 {
		c.finishLeaving()
	}
	c.live.noteBusy()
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

// mayResume reports whether an SDK client would reconnect after this connection has ended. It would if the connection was lost, or if the
// node's close code allows it. If the client itself has closed, it would only if it gave up a silent connection, or if the node had sent it
// GoAway. In that last case, the close can reach the backend before the client's new session does.
func (c *client) mayResume() bool {
	closed := c.closed.Load()
	if closed != nil && closed.label == labelClient {
		return c.sentGoAway.Load() || c.gaveUp.Load()
	}
	return closed == nil || closed.code.Reconnect() != wire.ReconnectNever
}

// teardown reports the disconnect to the recorder, closes the connection, and releases its buffers and its places in the limits. If close
// has been called, teardown first flushes the output, and discards input until the connection ends. During a shutdown, it waits for at most
// Config.Linger. It also logs a warning if the node has refused an oversized message.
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

// discardInput reads and discards input until an error occurs, and returns that error.
func discardInput(rd *pipe.Reader) error {
	for {
		rd.Discard(len(rd.Buffered()))
		if _, err := rd.Fill(1); err != nil {
			return err
		}
	}
}

// closeReasonLabel returns the metric label that describes why the connection ended: labelSlow or labelMemory if the connection failed for
// that reason, or else the label of the recorded close, or else labelGone.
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

// closeOnPanic recovers and logs a panic, and closes the connection. Defer it in code that runs outside the client's reader
// goroutine.
func (c *client) closeOnPanic() {
	if p := recover(); p != nil {
		c.srv.LogPanic(p)
		_ = c.pc.Close()
	}
}
