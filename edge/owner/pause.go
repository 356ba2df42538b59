package owner

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
)

// This file finds a moment at which a backend can change its tunnel without cutting a request. It implements tunnel.PauseSink.

const (
	// pauseWait is how long a pause waits for open requests.
	pauseWait = 2 * time.Second
	// pauseHold is how long new requests then wait for the backend's next tunnel. Its registration may fail.
	pauseHold = 5 * time.Second
	// After a pause has held new requests in vain, the node refuses the next ones for minPauseGap. That doubles up to maxPauseGap.
	minPauseGap, maxPauseGap = 15 * time.Second, 15 * time.Minute
)

// pauseState has one tunnel's pauses.
type pauseState struct {
	running atomic.Bool // the goroutine that has set it owns the other fields
	gap     time.Duration
	next    time.Time // of the earliest pause
}

// PauseRequests lets new requests wait once the open ones have ended. It ends none, and gives up if one takes long.
func (t *Tunnel) PauseRequests(answer func(paused bool)) {
	if t.pauses.running.Swap(true) {
		answer(false)
		return
	}
	t.env.Go(func(ctx context.Context) {
		if !t.pause(ctx) {
			t.pauses.running.Store(false)
			answer(false)
			return
		}
		answer(true)
		chans.Sleep(ctx, pauseHold)
		t.finisher().resume()
		t.pauses.running.Store(false)
	})
}

// pause adds a hold if it returns true.
func (t *Tunnel) pause(ctx context.Context) bool {
	if time.Now().Before(t.pauses.next) {
		return false
	}
	if !t.awaitOpenRequests(ctx) { // without a hold, so that a stream or a download delays no other request
		return false
	}
	t.requestPauses.Add(1)
	if !t.awaitOpenRequests(ctx) { // a long poll may wait for a request that is held
		t.finisher().resume()
		t.pauses.gap = min(max(2*t.pauses.gap, minPauseGap), maxPauseGap)
		t.pauses.next = time.Now().Add(t.pauses.gap)
		return false
	}
	t.awaitTails(ctx)
	return true
}

// awaitOpenRequests reports whether the requests that are open now end within pauseWait. Endless streams count too.
func (t *Tunnel) awaitOpenRequests(ctx context.Context) bool {
	var open []*HostedSession
	for _, h := range t.backend.allRooms() {
		h.room.Lock()
		for _, s := range h.sessions {
			if s.info.Kind.IsRequest() {
				open = append(open, s)
			}
		}
		h.room.Unlock()
	}
	ctx, cancel := context.WithTimeout(ctx, pauseWait)
	defer cancel()
	for _, s := range open {
		for s.isOpenOnTunnel() {
			if !chans.Sleep(ctx, finishPoll) {
				return false
			}
		}
	}
	return true
}

// isOpenOnTunnel locks the room.
func (s *HostedSession) isOpenOnTunnel() bool {
	s.hosted.room.Lock()
	defer s.hosted.room.Unlock()
	return s.state == sessionOpen
}
