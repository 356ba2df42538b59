package agent

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// flushTimeout is how long a stopping agent tries to deliver queued messages.
	flushTimeout = 5 * time.Second
	// minFlushWait is the time allowed for a message that arrives near or after the flush deadline.
	minFlushWait = time.Second
	// closeReplyTimeout is how long a stopping agent waits for the server's close frame.
	closeReplyTimeout = 2 * time.Second
	// closeForwardDelay lets close codes reach the clients' nodes, which discard a backend's frames once the backend is gone.
	closeForwardDelay = 2 * time.Second
)

var errUndelivered = &sdk.CloseError{Code: wire.CodeUndelivered, Reason: "The agent stopped before delivering all messages; reconnect"}

// flushAll flushes every session. It must run before the tunnel closes, because close codes travel through the tunnel.
func (a *Agent) flushAll() {
	deadline := time.Now().Add(flushTimeout)
	a.flushDeadline.Store(&deadline)
	var flushes sync.WaitGroup
	for key := range a.activeRelays.Range {
		r := key.(*relay)
		flushes.Go(func() {
			r.flushIfStopping()
			_ = r.session.Room().Do(r.session.Room().Flush) // runs after the messages that arrived meanwhile
		})
	}
	flushed := make(chan struct{})
	go func() {
		defer close(flushed)
		flushes.Wait()
	}()
	select {
	case <-flushed:
	case <-time.After(flushTimeout + minFlushWait): // a room's backlog is unacknowledged, so the node resends it or closes the senders
	}
	if a.closedAtShutdown.Load() {
		time.Sleep(closeForwardDelay)
	}
}

// flushIfStopping waits until the server has read all messages, and closes the session if the flush deadline passes first.
func (r *relay) flushIfStopping() {
	deadline := r.agent.flushDeadline.Load()
	if deadline == nil {
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, max(time.Until(*deadline), minFlushWait))
	defer cancel()
	empty := r.queue.waitEmpty(ctx)
	if conn := r.conn.Load(); !empty || conn != nil && !conn.confirmWrites(ctx) {
		r.agent.warn("stopping before the server has confirmed all messages; check the server", errUndelivered)
		r.stop(errUndelivered)
	}
	if cause, ok := errors.AsType[*sdk.CloseError](context.Cause(r.ctx)); ok {
		r.agent.closedAtShutdown.Store(true)
		_ = r.session.Close(cause.Code, cause.Reason) // fails only if the session is closed or the tunnel is down
	}
}

// disconnect ends conn. A stopping agent uses the closing handshake, because a TCP reset could discard flushed messages.
func (r *relay) disconnect(conn *serverConn) {
	if r.agent.flushDeadline.Load() == nil {
		_ = conn.Close()
		return
	}
	time.AfterFunc(closeReplyTimeout, func() { _ = conn.Close() })
	_ = conn.writeFrame(ws.OpClose, ws.NewCloseFrameBody(ws.StatusGoingAway, ""))
}
