package edge

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// A backend stops accepting one room's messages. The node closes that room's blocked clients after the hold, and other rooms
// keep working.
func TestStuckRoomClosesItsOwnClientsOnly(t *testing.T) {
	onOneAndTwoNodes(t, func(t *testing.T, owner, edge *world) {
		b := owner.backend(tunnel.Native, secret, "s1")
		var stuck []*player
		for i := range 40 {
			stuck = append(stuck, edge.joins(secret, 7, fmt.Sprint("user", i)))
		}
		bob := edge.joins(secret, 8, "bob")
		settle()
		b.blocks(make(chan struct{}), 7)
		for _, p := range stuck {
			p.sends("x")
		}
		b.take()
		bob.sends("hello")
		want(t, "backend", b.take(), `data 8 bob 1 "hello"`)
		time.Sleep(Default().Hold + 2*tableTimeout)
		synctest.Wait()
		for i, p := range stuck {
			if heard := p.take(); heard != "registered; closed 1013 "+room.StuckReason || p.busy.Load() {
				t.Errorf("client %d heard %q, still waits: %v", i, heard, p.busy.Load())
			}
			p.leaves()
		}
		if n := owner.r.env.Stats.RemoteSessions.Load(); n > 1 {
			t.Errorf("%d remote sessions are left", n)
		}
		bob.leaves()
	})
}

// Closing a session also ends a reader that waits for the backend.
func TestKickedClientDoesNotWaitForTheBackend(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		b := w.backend(tunnel.Native, secret, "s1")
		ann := w.joins(secret, 7, "ann")
		b.blocks(make(chan struct{}), 0)
		ann.sends("x")
		w.says(b, func(s tunnel.Sink) { s.CloseSession(1, wire.CodeNormal, nil) })
		if ann.busy.Load() {
			t.Error("the reader still waits")
		}
		ann.leaves()
	})
}

// A backend that accepts messages slowly is not stuck. Its clients stay connected, however long their messages wait.
func TestSlowBackendKeepsItsClients(t *testing.T) {
	onOneAndTwoNodes(t, func(t *testing.T, owner, edge *world) {
		b := owner.backend(tunnel.Native, secret, "s1")
		var all []*player
		for i := range 40 {
			all = append(all, edge.joins(secret, 7, fmt.Sprint("user", i)))
		}
		settle()
		b.blocks(make(chan struct{}), 0)
		for _, p := range all {
			p.sends("x")
		}
		b.take()
		for range all { // one message every few seconds
			time.Sleep(5 * time.Second)
			b.takesOne()
		}
		b.mu.Lock()
		close(b.full)
		b.full = nil
		b.mu.Unlock()
		settle()
		if n := strings.Count(b.take(), `"x"`); n != len(all) {
			t.Errorf("the backend got %d of %d messages", n, len(all))
		}
		for _, p := range all {
			want(t, "client", p.take(), "registered")
			p.leaves()
		}
	})
}

// takesOne admits one waiting message.
func (f *fakeTunnel) takesOne() {
	f.mu.Lock()
	f.room = 1
	full := f.full
	f.full = make(chan struct{})
	f.mu.Unlock()
	close(full)
	synctest.Wait()
}
