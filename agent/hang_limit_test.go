package agent

import (
	"context"
	"net"
	"os"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

// withSilentServer runs f without Config.HangWait.
func withSilentServer(t *testing.T, f func(t *testing.T, h *hangFixture)) {
	withHangWatch(t, func(t *testing.T, h *hangFixture) {
		h.limit.fixed = 0
		h.hangs.Store(true)
		f(t, h)
	})
}

// request is like exchange.attempt. end takes the cause for which the request ends without a response.
func (h *hangFixture) request() (end func(cause error)) {
	start, endRequest := time.Now(), h.limit.beginRequest()
	h.beginWait()
	return func(cause error) {
		ctx, cancel := context.WithCancelCause(context.Background())
		cancel(cause)
		h.endWait(false)
		endRequest()
		h.limit.noteCanceled(ctx, time.Since(start))
	}
}

func TestBlockedServerKeepsItsRoomsForAMinute(t *testing.T) {
	for name, block := range map[string]func(*hangFixture){
		"by a message":                       func(h *hangFixture) { h.watch(nil, nil) },
		"by a request whose client has left": func(h *hangFixture) { h.request()(context.Canceled) },
	} {
		t.Run(name, func(t *testing.T) {
			withSilentServer(t, func(_ *testing.T, h *hangFixture) {
				block(h)
				h.expectAfter(59*time.Second, sdk.Degraded)
				h.expectAfter(3*probeTimeout, sdk.Failed)
			})
		})
	}
}

// Proves rule 38.6.
func TestBlockedServerKeepsItsRoomsUntilItsRequestTimesOut(t *testing.T) {
	for _, timeout := range []time.Duration{10 * time.Second, 5 * time.Minute} {
		withSilentServer(t, func(_ *testing.T, h *hangFixture) {
			end := h.request()
			h.expectAfter(timeout/2, sdk.Degraded)
			h.request() // it only waits behind the first
			h.expectAfter(timeout / 2)
			end(context.DeadlineExceeded)
			h.expectAfter(2*probeTimeout, sdk.Failed)
		})
	}
}

func TestHangWaitEndsARequestThatStillWaits(t *testing.T) {
	withSilentServer(t, func(_ *testing.T, h *hangFixture) {
		h.limit.fixed = 6 * time.Second
		h.request()
		h.expectAfter(7500*time.Millisecond, sdk.Degraded, sdk.Failed)
	})
}

// The queue of a blocked server's port fills up, and an upgrade gets no response either.
//
// Proves rule 38.6.
func TestTimeoutsDoNotTakeTheRoomsOfABlockedServer(t *testing.T) {
	for _, err := range []error{context.DeadlineExceeded, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}} {
		withHealth(t, func(_ *testing.T, h *healthFixture) {
			h.setHang(sdk.Degraded)
			h.dialed(err)
			h.expectAfter(time.Minute, sdk.Degraded)
			h.dialed(errNoListener)
			h.expectAfter(0, sdk.Failed)
		})
	}
}
