package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"os"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	minRetryDelay = 50 * time.Millisecond
	maxRetryDelay = 500 * time.Millisecond
	// resumeDelay is how long queued messages wait after an outage. The room's other sessions reconnect meanwhile, so they
	// receive the broadcasts that those messages cause.
	resumeDelay = maxRetryDelay + 250*time.Millisecond
	// stableAfter is the age at which a connection counts as a recovery. A server that drops each connection earlier counts
	// as unreachable.
	stableAfter = time.Second
	// fullQueueWait is how long a session's full queue may delay the other sessions of its room.
	fullQueueWait = 5 * time.Second
)

var (
	errServerUnreachable = &sdk.CloseError{Code: wire.CodeNoBackend, Reason: "The agent cannot reach its server; start the server"}
	errServerSlow        = &sdk.CloseError{Code: wire.CodeTryLater, Reason: "The server is not reading messages; try again later"}
)

// relay copies the messages of one session to and from the server.
type relay struct {
	agent      *Agent
	session    *sdk.Session
	url        string
	header     http.Header
	usesMarker bool // binary messages end with wire.BinaryMarker
	queue      *queue
	namespaces namespaces
	conn       atomic.Pointer[serverConn] // nil while the server is disconnected
	left       chan struct{}              // closed when the client has left

	ctx  context.Context
	stop context.CancelCauseFunc // a *sdk.CloseError as the cause is sent to the client
}

func (r *relay) enqueue(data []byte) {
	var isBinary bool
	if r.usesMarker {
		data, isBinary = wire.CutBinaryMarker(data)
	} else {
		isBinary = r.agent.cfg.Binary || !utf8.Valid(data)
	}
	m := message{ws.OpText, data}
	if isBinary {
		m.op = ws.OpBinary
	}
	ctx, cancel := context.WithTimeout(r.ctx, fullQueueWait)
	defer cancel()
	if r.queue.push(ctx, m) != nil {
		r.stop(errServerSlow)
	}
	r.flushIfStopping() // returning acknowledges the message
}

func (r *relay) leave() { close(r.left) }

// finished reports whether the client has left and all of its messages were written to the server.
func (r *relay) finished() bool {
	select {
	case <-r.left:
		_, pending := r.queue.peek()
		return !pending
	default:
		return false
	}
}

func (r *relay) run() {
	defer r.agent.activeRelays.Delete(r)
	r.stop(r.connectLoop())
	r.queue.discard()
	cause, ok := errors.AsType[*sdk.CloseError](context.Cause(r.ctx))
	for ok && errors.Is(r.session.Close(cause.Code, cause.Reason), sdk.ErrDetached) {
		ok = sleep(r.session.Room().Context(), maxRetryDelay) && !r.finished()
	}
}

// connectLoop keeps the session connected to the server. It returns a *sdk.CloseError if the client must be disconnected.
func (r *relay) connectLoop() error {
	downSince, delay := time.Now(), minRetryDelay
	var writeDelay time.Duration
	for {
		conn, err := dialServer(r.ctx, r.url, r.header)
		if err == nil {
			connectedAt := time.Now()
			if err = r.serve(conn, writeDelay); time.Since(connectedAt) >= stableAfter {
				downSince, delay = time.Now(), minRetryDelay
			}
		} else if r.ctx.Err() == nil {
			r.agent.warn("cannot connect to the WebSocket server; check that the server is running at the agent's URL", err)
		}
		if _, final := errors.AsType[*sdk.CloseError](err); final {
			return err
		}
		if time.Since(downSince) >= r.agent.cfg.ServerWait {
			return errServerUnreachable
		}
		if !sleep(r.ctx, delay/2+rand.N(delay/2)) || r.finished() {
			return nil
		}
		delay, writeDelay = min(2*delay, maxRetryDelay), resumeDelay
	}
}

// serve relays messages in both directions until conn ends, and returns the reason.
func (r *relay) serve(conn *serverConn, writeDelay time.Duration) error {
	defer conn.Close()
	defer context.AfterFunc(r.ctx, func() { r.disconnect(conn) })()
	connectPackets, rejoined, err := r.namespaces.beginRejoin()
	if err != nil {
		return err
	}
	r.conn.Store(conn)
	defer r.conn.Store(nil)
	var readErr error
	readDone := make(chan struct{})
	go func() {
		defer close(readDone)
		defer close(conn.pongs)
		readErr = r.copyToClient(conn)
		_ = conn.Close() // interrupts a blocked write
	}()
	for _, packet := range connectPackets {
		_ = conn.writeFrame(ws.OpText, packet) // the reader detects a broken connection
	}
	select {
	case <-rejoined:
		if sleep(r.ctx, writeDelay) && errors.Is(r.copyToServer(conn, readDone), os.ErrDeadlineExceeded) {
			r.stop(errServerSlow)
		}
	case <-time.After(serverTimeout):
		r.stop(errReconnectSocketIO)
	case <-readDone:
	}
	_ = conn.SetReadDeadline(time.Now().Add(serverTimeout)) // limits the wait for the server's close frame
	<-readDone
	return readErr
}

// copyToServer writes queued messages to conn. After a failed write, the message stays queued for the next connection.
func (r *relay) copyToServer(conn *serverConn, readDone <-chan struct{}) error {
	for !r.finished() {
		if m, ok := r.queue.peek(); ok {
			if err := conn.writeFrame(m.op, m.data); err != nil {
				return err
			}
			if r.agent.isSocketIO {
				r.namespaces.observeClient(m)
			}
			conn.unconfirmed.Store(true)
			r.queue.pop()
			continue
		}
		select {
		case <-r.queue.pushed:
		case <-r.left:
		case <-readDone:
			return nil
		}
	}
	return conn.writeFrame(ws.OpClose, ws.NewCloseFrameBody(ws.StatusNormalClosure, ""))
}

func (r *relay) copyToClient(conn *serverConn) error {
	for {
		m, err := conn.readMessage()
		if err != nil {
			return err
		}
		if r.agent.isSocketIO {
			r.namespaces.observeServer(m)
		}
		if r.usesMarker && m.op == ws.OpBinary {
			m.data = append(m.data, wire.BinaryMarker)
		}
		_ = r.session.Send(m.data) // if the tunnel is down, the SDK reports a gap when the session resumes
	}
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
