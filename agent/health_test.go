package agent

import (
	"context"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/neterr"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/sdk"
)

var errUnreached = &net.OpError{Op: "dial", Err: io.ErrClosedPipe}

var errNoListener = &net.OpError{Op: "dial", Err: neterr.ConnRefused}

type healthFixture struct {
	*serverHealth
	t        *testing.T
	portOpen atomic.Bool
	probes   atomic.Int32
	reports  []sdk.Health // guarded by mu
}

func withHealth(t *testing.T, f func(t *testing.T, h *healthFixture)) {
	synctest.Test(t, func(t *testing.T) {
		h := &healthFixture{t: t}
		h.serverHealth = newServerHealth("", func(health sdk.Health) { h.reports = append(h.reports, health) })
		h.probe = func(context.Context) error {
			if h.probes.Add(1); h.portOpen.Load() {
				return nil
			}
			return errUnreached
		}
		go h.run(t.Context())
		f(t, h)
	})
}

func (h *healthFixture) expectAfter(d time.Duration, want ...sdk.Health) {
	h.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Equal(h.reports, want) {
		h.t.Errorf("reported %v, want %v", h.reports, want)
	}
	h.reports = nil
}

// Rule 17.4: An agent whose server is down gives its rooms to an agent that can serve them. A client with queued messages is
// closed with 1012. The only agent keeps its rooms.
func TestServerKeepsItsRoomsThroughAQuickRestart(t *testing.T) {
	withHealth(t, func(t *testing.T, h *healthFixture) {
		h.dialed(nil)
		h.dialed(errUnreached)
		h.expectAfter(time.Minute, sdk.Degraded) // one connection is still open
		h.disconnected(restartGrace)
		h.expectAfter(restartGrace - probeInterval)
		h.expectAfter(time.Minute, sdk.Failed)
		recovery := h.recovered.Next()
		h.portOpen.Store(true)
		h.expectAfter(probeInterval, sdk.Healthy)
		<-recovery
		h.probes.Store(0)
		if h.expectAfter(time.Minute); h.probes.Load() > 0 {
			t.Error("probed a healthy server")
		}
	})
}

// Proves rule 17.5.
func TestSocketsDoNotKeepTheRoomsOfAServerThatHasStoppedListening(t *testing.T) {
	withHealth(t, func(t *testing.T, h *healthFixture) {
		for range 3 {
			h.dialed(nil)
		}
		h.dialed(errNoListener)
		h.expectAfter(shortGrace-probeInterval, sdk.Degraded)
		h.disconnected(shortGrace)
		h.expectAfter(probeInterval, sdk.Failed)
		h.disconnected(restartGrace) // the first room has moved
		h.expectAfter(time.Minute)
	})
}

// Rule 17.5: A server that stops listening keeps its rooms for its requests, but not for its endless streams.
func TestRequestsKeepTheRoomsOfAServerThatHasStoppedListening(t *testing.T) {
	for name, ends := range map[string]bool{"until they end": true, "for the stop time": false} {
		t.Run(name, func(t *testing.T) {
			withHealth(t, func(t *testing.T, h *healthFixture) {
				h.stopTime = time.Minute
				h.requests.Add(1)
				h.dialed(errNoListener)
				h.expectAfter(59*time.Second, sdk.Degraded)
				if ends {
					h.requests.Add(-1)
				} else {
					h.expectAfter(time.Second - probeInterval)
				}
				h.expectAfter(probeInterval, sdk.Failed)
			})
		})
	}
}

func TestOnlyFailuresOfTheWholeServerCount(t *testing.T) {
	withHealth(t, func(t *testing.T, h *healthFixture) {
		for _, err := range []error{websocket.StatusError(429), websocket.StatusError(500), &sdk.CloseError{}} {
			h.dialed(err)
			h.expectAfter(time.Second)
		}
		for _, err := range []error{websocket.StatusError(502), io.EOF} {
			h.dialed(err)
			h.expectAfter(failureTTL-time.Second, sdk.Failed)
			h.expectAfter(time.Minute, sdk.Healthy)
		}
		if h.probes.Load() > 0 {
			t.Error("probed an open port")
		}
	})
}

// Many servers reject a request by dropping its connection. One such client must not keep new rooms away.
func TestDroppedHandshakeDoesNotCountWhileOtherSessionsAreConnected(t *testing.T) {
	withHealth(t, func(t *testing.T, h *healthFixture) {
		h.dialed(nil)
		for _, err := range []error{io.EOF, &net.OpError{Op: "read", Err: neterr.ConnReset}} {
			h.dialed(err)
			h.expectAfter(time.Minute)
		}
		for _, err := range []error{websocket.StatusError(503), context.DeadlineExceeded} {
			h.dialed(err)
			h.expectAfter(time.Minute, sdk.Degraded, sdk.Healthy)
		}
	})
}

func TestResponsesOnOldConnectionsDoNotHideThatAServerHasStoppedListening(t *testing.T) {
	withHealth(t, func(t *testing.T, h *healthFixture) {
		h.dialed(nil)
		h.dialed(errNoListener)
		h.expectAfter(shortGrace-probeInterval, sdk.Degraded)
		h.responded()
		h.disconnected(shortGrace)
		h.expectAfter(probeInterval, sdk.Failed)
		h.portOpen.Store(true)
		h.expectAfter(probeInterval, sdk.Healthy)
	})
}
