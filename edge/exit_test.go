package edge

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/tunnel"
)

// exitLag is how long a fake process outlasts its tunnel.
const exitLag = 5 * time.Millisecond

func (f *fakeTunnel) AwaitExit(ctx context.Context) bool {
	return f.exited != nil && chans.Wait(ctx, f.exited)
}

// attachLocal attaches a backend that runs on the node's machine.
func (w *testNode) attachLocal(name string) *fakeTunnel {
	tun := newFakeTunnel(tunnel.Native)
	tun.exited = make(chan struct{})
	w.attach(tun, secret, name)
	return tun
}

func (f *fakeTunnel) kill() {
	f.Close(tunnel.ReasonPeer)
	time.Sleep(exitLag)
	close(f.exited)
}

func killAndWait(tun *fakeTunnel) {
	tun.kill()
	synctest.Wait()
}

// Rule 19.4: If a backend's process exits on its owner node's Linux machine, its rooms fail over without a grace period.
func TestRoomsOfAnExitedBackendMoveImmediately(t *testing.T) {
	onOneAndTwoNodes(t, func(t *testing.T, owner, edge *testNode) {
		b := owner.attachLocal("s0")
		defer edge.joinSDK(secret, 7, "ann").leave()
		for i := range 3 { // from the second crash on, the report matters
			next := edge.attachLocal(fmt.Sprint("s", i+1))
			killAndWait(b)
			checkReceived(t, "the next backend", next.takeFrames(), "confirm; open 7 ann")
			b, owner, edge = next, edge, owner
		}
	})
}

// Proves rule 20.1.
func TestResetOfALocalBackendKeepsItsRooms(t *testing.T) {
	withCluster(t, 2, nil, func(_ *testCluster, w []*testNode) {
		b := w[0].attachLocal("s1")
		defer w[0].joinSDK(secret, 7, "ann").leave()
		spare := w[0].attachLocal("s2")
		w[0].breakTunnel(b)
		time.Sleep(Default().Grace - time.Millisecond)
		b = w[1].attachLocal("s1")
		time.Sleep(time.Minute)
		checkReceived(t, "the spare after a reset", spare.takeFrames(), "confirm")

		w[1].breakTunnel(b) // as when the backend's worker thread ends
		time.Sleep(Default().Grace + time.Millisecond)
		checkReceived(t, "the spare after the grace period", spare.takeFrames(), "open 7 ann")
	})
}

// Proves rule 20.5.
func TestLocalBackendGetsAWholeGracePeriodAfterAnElection(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.attachLocal("s1")
		defer w.joinSDK(secret, 7, "ann").leave()
		w.placer.electionEnd.Store(new(time.Now().Add(2 * time.Second)))
		w.breakTunnel(b)
		time.Sleep(2*time.Second + Default().Grace - time.Millisecond)
		checkKeepsRoom7(t, w, true)
		time.Sleep(2 * time.Millisecond)
		checkKeepsRoom7(t, w, false)
	})
}

// Each backend has a node of its own, whose links open more slowly than a room is placed.
//
// Proves rule 16.1.
func TestCrashReportsPrecedeTheRoomsOfAnExitedBackend(t *testing.T) {
	withCluster(t, 8, nil, func(c *testCluster, w []*testNode) {
		c.mu.Lock()
		c.handshake = 100 * time.Millisecond
		c.mu.Unlock()

		var deaths atomic.Int32
		for i, n := range w[1:] {
			b := newTracedBackend()
			b.exited = make(chan struct{})
			n.attach(b.fakeTunnel, secret, fmt.Sprint("s", i))
			n.r.env.Go(func(ctx context.Context) {
				if b.runUntilFatal(ctx, func(backendMessage) {}) {
					deaths.Add(1)
					b.kill()
				}
			})
		}

		ann := &resendingClient{wake: make(chan struct{}, 1)}
		session, refusal := w[0].r.Join(w[0].ctx, sdkJoin(secret, 7, "ann", ann))
		if refusal != nil {
			t.Fatal(refusal)
		}
		stop := make(chan struct{})
		w[0].r.env.Go(func(context.Context) { ann.run(session, []string{"fatal"}, stop) })
		time.Sleep(time.Minute)
		if n, received := deaths.Load(), ann.takeFrames(); n != 4 || !strings.Contains(received, "lost 1-1") {
			t.Errorf("%d backends have crashed, want 4; the client received %q", n, received)
		}
		close(stop)
		synctest.Wait()
	})
}

func TestUnreachablePeerDelaysOnlyRepeatedCrashes(t *testing.T) {
	withCluster(t, 2, nil, func(c *testCluster, w []*testNode) {
		first, second, third := w[0].attachLocal("s1"), w[0].attachLocal("s2"), w[0].attachLocal("s3")
		defer w[0].joinSDK(secret, 7, "ann").leave()
		c.cut(0, 1, true)

		killAndWait(first)
		checkReceived(t, "the second backend", second.takeFrames(), "confirm; open 7 ann")
		killAndWait(second)
		time.Sleep(Default().Grace - exitLag - time.Millisecond)
		checkReceived(t, "the third backend, while the receipt is due", third.takeFrames(), "confirm")
		time.Sleep(2 * time.Millisecond)
		checkReceived(t, "the third backend", third.takeFrames(), "open 7 ann")
	})
}
