package agent

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/sleep"
	"github.com/trunkline-edge/trunkline/internal/wsdial"
	"github.com/trunkline-edge/trunkline/sdk"
)

const (
	// probeInterval is the time between two checks of a server that is down.
	probeInterval = 100 * time.Millisecond
	// restartGrace is how long a server that is down keeps its rooms after its last connection has ended.
	restartGrace = 3 * time.Second
	// failureTTL is how long a failed handshake counts, if the server's port is open. Only a session can test such a server.
	failureTTL = 5 * time.Second
)

// serverHealth infers from the sessions' connections whether the server is down. It probes only a closed port, because many
// servers log each connection without a request as an error.
type serverHealth struct {
	probe  func(context.Context) error // connects to the server's port
	report func(sdk.Health)            // called for each change
	failed chan struct{}               // wakes run

	recovered chans.Signal // when the server recovers from being down

	mu         sync.Mutex
	health     sdk.Health
	open       int       // established connections
	closedAt   time.Time // when a connection last ended
	failedAt   time.Time // when a dial last failed
	answeredAt time.Time // when the server last answered a handshake
	portClosed bool      // that dial did not reach the server's port
}

func newServerHealth(addr string, report func(sdk.Health)) *serverHealth {
	probe := func(ctx context.Context) error {
		conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", addr)
		if err == nil {
			_ = conn.Close()
		}
		return err
	}
	return &serverHealth{probe: probe, report: report, failed: make(chan struct{}, 1)}
}

// meansDown reports whether the result of dialServer concerns the whole server. Of the statuses, only a proxy's do.
func meansDown(err error) bool {
	if status, ok := errors.AsType[wsdial.StatusError](err); ok {
		return status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout
	}
	_, rejected := errors.AsType[*sdk.CloseError](err)
	return err != nil && !rejected
}

// dialed records the result of dialServer. After a success, the caller must call disconnected.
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
	op, ok := errors.AsType[*net.OpError](err)
	if dropped := errors.Is(err, io.EOF) || ok && op.Op == "read" && !op.Timeout(); dropped && h.open > 0 {
		return // many servers reject a single request in this way
	}
	h.failedAt, h.portClosed = time.Now(), ok && op.Op == "dial"
	h.setDown()
	chans.Wake(h.failed)
}

func (h *serverHealth) disconnected() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open, h.closedAt = h.open-1, time.Now()
}

// hasAnswered reports whether the server has answered a handshake within the last d.
func (h *serverHealth) hasAnswered(d time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.answeredAt) < d
}

func (h *serverHealth) isFailed() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.health == sdk.Failed
}

// run checks the server while it is down, until ctx ends.
func (h *serverHealth) run(ctx context.Context) {
	for chans.Wait(ctx, h.failed) {
		for down := true; down && sleep.For(ctx, probeInterval); {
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
	if h.health == sdk.Healthy || portOpened || !h.portClosed && time.Since(h.failedAt) >= failureTTL {
		h.set(sdk.Healthy)
		return false
	}
	h.setDown()
	return true
}

// setDown keeps the rooms of a server that still has connections, or may be restarting. The caller holds h.mu.
func (h *serverHealth) setDown() {
	if h.open > 0 || time.Since(h.closedAt) < restartGrace {
		h.set(sdk.Degraded)
	} else {
		h.set(sdk.Failed)
	}
}

func (h *serverHealth) set(health sdk.Health) {
	if health == h.health {
		return
	}
	if h.health = health; health == sdk.Healthy {
		h.recovered.Broadcast()
	}
	h.report(health)
}
