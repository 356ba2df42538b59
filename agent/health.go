package agent

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/internal/network/neterr"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/sdk"
)

const (
	// probeInterval is the time between two checks of a server that is down.
	probeInterval = 100 * time.Millisecond
	// restartGrace is how long a server that is down keeps its rooms after its last connection has ended.
	restartGrace = 3 * time.Second
	// shortGrace replaces restartGrace at /room/ and at apps' own hosts. A heartbeat and the start of a move add up to 1 s, so
	// clients reach another server within 3 s.
	shortGrace = 1500 * time.Millisecond
	// proxyDropTime is the time in which a proxy such as Docker's closes a connection that it cannot forward.
	proxyDropTime = 200 * time.Millisecond
	// failureTTL is how long a server with an open port counts as down after a failed handshake. Only a new session can test it again.
	failureTTL = 5 * time.Second
)

// serverHealth infers from the sessions' connections whether the server is down. It combines that with hangWatch's verdict, and reports
// the server as healthy, degraded or failed. It probes with TCP connects only while the server's port is closed, because many servers log
// each connection without a request as an error.
type serverHealth struct {
	addr     string                      // the server's host and port; constant, like the next four
	stopTime time.Duration               // how long requests keep the rooms of a server that refuses connections
	probe    func(context.Context) error // connects to the server's port
	report   func(sdk.Health)            // called for each change
	failed   chan struct{}               // wakes run

	recovered chans.Signal // when the server recovers from being down

	requests atomic.Int32 // requests that the server may be handling, except for endless ones

	mu         sync.Mutex // guards the fields below, and is held during report
	health     sdk.Health // as the connections show it
	hang       sdk.Health // as hangWatch reports it
	open       int        // established connections
	graceEnd   time.Time  // until when the server keeps its rooms without a connection
	downAt     time.Time  // when the server last ceased to be healthy
	failedAt   time.Time  // when a dial last failed
	answeredAt time.Time  // when the server last answered a handshake
	portClosed bool       // that dial did not reach the server's port
	refuses    bool       // nothing listens there. A timeout may only mean that the server is full
}

func newServerHealth(addr string, report func(sdk.Health)) *serverHealth {
	probe := func(ctx context.Context) error {
		conn, err := fakenet.Dialer(time.Second).DialContext(ctx, "tcp", addr)
		if err == nil {
			_ = conn.Close()
		}
		return err
	}
	return &serverHealth{addr: addr, probe: probe, report: report, failed: make(chan struct{}, 1)}
}

// meansDown reports whether err, a result of dialServer, shows that the server is down, and has not just refused one client. Of the HTTP
// statuses, only a proxy's 502 to 504 do. Of the other errors, all do except a *sdk.CloseError.
func meansDown(err error) bool {
	if status, ok := errors.AsType[websocket.StatusError](err); ok {
		return status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout
	}
	_, rejected := errors.AsType[*sdk.CloseError](err)
	return err != nil && !rejected
}

// isDropped reports whether the server has closed a connection without a response.
func isDropped(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	isReadFailure := ok && op.Op == "read" && !op.Timeout()
	return errors.Is(err, io.EOF) || isReadFailure
}

// isTurnedAway reports whether the server has refused or dropped a request that its client still wanted. That is a crash rather than a
// hang, so the server's next process owes no response.
func isTurnedAway(ctx context.Context, err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	isWriteFailure := ok && op.Op == "write" && !op.Timeout()
	return ctx.Err() == nil && (errors.Is(err, neterr.ConnRefused) || isDropped(err) || isWriteFailure)
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

// isUnreached reports whether err has occurred before the server's port accepted a connection.
func isUnreached(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// dialed updates the server's health from the result of dialServer. An answer makes the server healthy, and a success also counts as an
// open connection until disconnected is called. A failure marks the server as down, and wakes run to check it. But dialed ignores a dropped
// connection while others are open, and a timeout while the server hangs.
func (h *serverHealth) dialed(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.open++
	}
	if !meansDown(err) {
		h.answeredAt = time.Now()
		h.set(sdk.Healthy)
		return
	}

	if isDropped(err) && h.open > 0 {
		return // many servers reject a single request in this way
	}
	if h.hang != sdk.Healthy && isTimeout(err) {
		return // a server that is only busy accepts nothing either, so hangWatch decides
	}

	if h.health == sdk.Healthy {
		h.downAt = time.Now()
	}
	h.failedAt = time.Now()
	h.portClosed = isUnreached(err)
	h.refuses = errors.Is(err, neterr.ConnRefused)
	h.setDown()
	chans.Wake(h.failed)
}

// responded marks a server that has answered a request as healthy, and counts the request as an open connection until disconnected is
// called. A server whose port refuses connections stays down until a probe succeeds, because the request may have used an old connection.
func (h *serverHealth) responded() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open++
	h.answeredAt = time.Now()
	if !h.refuses {
		h.set(sdk.Healthy)
	}
}

// disconnected counts one open connection less, and lets the server keep its rooms for at least grace. If the server refuses
// connections, that time counts from when it went down.
func (h *serverHealth) disconnected(grace time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open--

	end := time.Now().Add(grace)
	if h.health != sdk.Healthy && h.refuses {
		end = h.downAt.Add(grace)
	}
	if end.After(h.graceEnd) {
		h.graceEnd = end
	}
}

// isRunning opens a TCP connection to the server, and reports whether the server keeps it open for proxyDropTime or sends something. That
// distinguishes a server that rejects a client by dropping its connection from one that has crashed.
func (h *serverHealth) isRunning(ctx context.Context) bool {
	conn, err := fakenet.Dialer(time.Second).DialContext(ctx, "tcp", h.addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(proxyDropTime))
	_, err = conn.Read(make([]byte, 1))
	return err == nil || errors.Is(err, os.ErrDeadlineExceeded)
}

// hasAnswered reports whether the server has answered a handshake or a request within the last d.
func (h *serverHealth) hasAnswered(d time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.answeredAt) < d
}

// takesNoMessages reports whether the server can no longer read messages. That is so if hangWatch has reported it as failed, or if failed
// dials have made it Failed and it has no open connection.
func (h *serverHealth) takesNoMessages() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.hang == sdk.Failed || h.health == sdk.Failed && h.open == 0
}

// run checks a server that is down every probeInterval. It marks the server healthy again once its port has opened or its failure has
// expired, and as failed once the server may no longer keep its rooms. It returns when ctx ends.
func (h *serverHealth) run(ctx context.Context) {
	for chans.Wait(ctx, h.failed) {
		for down := true; down && chans.Sleep(ctx, probeInterval); {
			down = h.check(ctx)
		}
	}
}

func (h *serverHealth) check(ctx context.Context) (down bool) {
	h.mu.Lock()
	mustProbe := h.portClosed && h.health != sdk.Healthy
	h.mu.Unlock()
	portOpened := mustProbe && h.probe(ctx) == nil

	h.mu.Lock()
	defer h.mu.Unlock()
	hasFailureExpired := !h.portClosed && time.Since(h.failedAt) >= failureTTL
	if h.health == sdk.Healthy || portOpened || hasFailureExpired {
		h.set(sdk.Healthy)
		return false
	}
	h.setDown()
	return true
}

// setDown sets the health to Failed, or to Degraded if the server is still in use or may be restarting, so that it keeps its rooms. Only
// a recovery ends Failed, because each interruption would halt the moves. The caller holds h.mu.
func (h *serverHealth) setDown() {
	if h.health != sdk.Failed && (h.isInUse() || time.Now().Before(h.graceEnd)) {
		h.set(sdk.Degraded)
	} else {
		h.set(sdk.Failed)
	}
}

// isInUse reports whether a server that is down still serves clients, which normally means that it has an open connection. A server
// that refuses connections counts as making a planned stop. Its open requests then count for stopTime after it went down, and its
// WebSockets and endless streams only for shortGrace. The caller holds h.mu.
func (h *serverHealth) isInUse() bool {
	if !h.refuses {
		return h.open > 0
	}
	down := time.Since(h.downAt)
	mayBeRestarting := h.open > 0 && down < shortGrace
	isFinishingRequests := h.requests.Load() > 0 && down < h.stopTime
	return mayBeRestarting || isFinishingRequests
}

func (h *serverHealth) set(health sdk.Health) { h.update(&h.health, health) }

// setHang stores the hang watch's verdict, and passes any resulting change of the server's health to h.report. It returns true if the
// server has just begun to hang.
func (h *serverHealth) setHang(health sdk.Health) (began bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	began = h.hang == sdk.Healthy && health != sdk.Healthy
	h.update(&h.hang, health)
	return began
}

func (h *serverHealth) hangs() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.hang != sdk.Healthy
}

// update stores a new value in part, which is the health that connections show (h.health) or the hang watch's verdict (h.hang). If the
// worse of the two has changed, it reports that as the server's health, and after a recovery it wakes those who wait for one. The caller
// holds h.mu.
func (h *serverHealth) update(part *sdk.Health, health sdk.Health) {
	before := max(h.health, h.hang)
	*part = health
	after := max(h.health, h.hang)
	if after == before {
		return
	}
	if after == sdk.Healthy {
		h.recovered.Broadcast()
	}
	h.report(after)
}
