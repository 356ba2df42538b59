package edge

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/tunnel"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// fallSilent ends a tunnel as the node does when the backend has paused.
func fallSilent(tun *fakeTunnel) {
	tun.Close(tunnel.ReasonIdle)
	synctest.Wait()
}

func (w *testNode) attachResponsive(name, version string) *fakeTunnel {
	tun := newFakeTunnel(tunnel.Native)
	tun.respondsToProbes, tun.version = true, version
	w.attach(tun, secret, name)
	return tun
}

func checkKeepsRoom7(t *testing.T, w *testNode, want bool) {
	t.Helper()
	if row := w.r.rooms.Row(room7); row.Placed() != want {
		t.Errorf("the row is %+v; want a live backend: %v", row, want)
	}
}

// Proves rule 20.3.
func TestOnlyBackendKeepsItsRoomsThroughAPause(t *testing.T) {
	for _, reason := range []string{tunnel.ReasonIdle, tunnel.ReasonStalled} {
		t.Run(reason, func(t *testing.T) {
			onOneAndTwoNodes(t, func(t *testing.T, owner, edge *testNode) {
				b := owner.attachBackend(tunnel.Native, secret, "only")
				ann := edge.joinSDK(secret, 7, "ann")
				defer ann.leave()
				before := owner.r.rooms.Row(room7)
				for range 4 { // a pause is no crash, so the fourth backend is still offered the message
					ann.send("slow")
					ann.takeFrames()
					b.Close(reason)
					time.Sleep(Default().Hold - time.Second)
					b = owner.attachBackend(tunnel.Native, secret, "only")
					awaitTimers()
					checkReceived(t, "backend", b.takeFrames(), "confirm; open 7 ann")
					checkReceived(t, "client", ann.takeFrames(), "repeat 1")
				}
				if after := owner.r.rooms.Row(room7); !after.Assigns(before.Backend, before.Epoch) {
					t.Errorf("the row changed from %+v to %+v", before, after)
				}
			})
		})
	}
}

// Proves rule 20.3.
func TestRoomsOfASilentBackendMoveWhenAnotherAttaches(t *testing.T) {
	onOneAndTwoNodes(t, func(t *testing.T, owner, edge *testNode) {
		b := owner.attachBackend(tunnel.Native, secret, "first")
		defer edge.joinSDK(secret, 7, "ann").leave()
		fallSilent(b)
		time.Sleep(10 * time.Second)
		next := edge.attachResponsive("second", "")
		time.Sleep(Default().Grace + 200*time.Millisecond)
		checkReceived(t, "the next backend", next.takeFrames(), "confirm; open 7 ann")
	})
}

func TestSilentBackendLosesItsRoomsToAStandbyBackend(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.attachBackend(tunnel.Native, secret, "first")
		defer w.joinSDK(secret, 7, "ann").leave()
		first := w.r.rooms.Row(room7).Backend
		w.attachResponsive("second", "")
		second := placement.BackendRole{Backend: w.r.env.Table.Backends(room7.App)[1].ID, Role: placement.RoleStandby}
		w.placer.apply(&placement.SetRoles{App: room7.App, Roles: []placement.BackendRole{second}})

		fallSilent(b)
		time.Sleep(2 * Default().Grace)
		if _, isLive := w.r.env.LiveBackend(first); isLive {
			t.Error("the silent backend keeps its rooms")
		}
	})
}

// The backend's lease may last for most of the grace period.
func TestReplacementDoesNotShortenTheGracePeriod(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.attachBackend(tunnel.Native, secret, "first")
		defer w.joinSDK(secret, 7, "ann").leave()
		next := w.attachResponsive("second", "")
		fallSilent(b)
		time.Sleep(Default().Grace - time.Millisecond)
		checkReceived(t, "the next backend", next.takeFrames(), "confirm")
		time.Sleep(2 * time.Millisecond)
		checkReceived(t, "the next backend", next.takeFrames(), "open 7 ann")
	})
}

// Rule 20.6: The grace period of a silent backend starts when one that is cut off would give up its node, after about 2.7 s. If the
// leader or the replacement is slow to respond, the backend gets a whole period from the end of its tunnel.
//
// Proves rule 20.5.
func TestSilenceCountsTowardTheGracePeriod(t *testing.T) {
	const abandonedFor = 800 * time.Millisecond
	grace := Default().Grace
	for name, c := range map[string]struct {
		election, probe, want time.Duration
	}{
		"prompt responses":          {0, 0, grace - abandonedFor},
		"an election":               {grace / 2, 0, grace/2 + grace},
		"a spare that pauses along": {0, grace / 2, grace},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, nil, func(w *testNode) {
				b := w.attachLocal("first")
				defer w.joinSDK(secret, 7, "ann").leave()
				next := w.attachResponsive("second", "")
				next.onProbe = func() { time.Sleep(c.probe) }
				w.placer.electionEnd.Store(new(time.Now().Add(c.election)))

				b.abandonedFor = abandonedFor
				fallSilent(b)
				time.Sleep(c.want - time.Millisecond)
				checkReceived(t, "the next backend", next.takeFrames(), "confirm")
				time.Sleep(2 * time.Millisecond)
				checkReceived(t, "the next backend", next.takeFrames(), "open 7 ann")
			})
		})
	}
}

func TestEarlierGracePeriodDoesNotCountForALaterTunnel(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.attachBackend(tunnel.Native, secret, "first")
		defer w.joinSDK(secret, 7, "ann").leave()
		w.r.owner.StartGracesAfterRestart(w.r.env.Table.AllBackends())
		time.Sleep(Default().Grace / 2)
		w.breakTunnel(b)
		time.Sleep(Default().Grace - time.Millisecond)
		checkKeepsRoom7(t, w, true)
		time.Sleep(2 * time.Millisecond)
		checkKeepsRoom7(t, w, false)
	})
}

// Proves rule 20.3.
func TestSilentBackendKeepsItsRoomsFromBackendsThatCannotRunThem(t *testing.T) {
	for name, disable := range map[string]func(w *testNode, other *fakeTunnel){
		"paused":   func(_ *testNode, other *fakeTunnel) { other.paused.Store(true) },
		"detached": func(_ *testNode, other *fakeTunnel) { fallSilent(other) },
		"draining": func(w *testNode, _ *fakeTunnel) {
			w.placer.apply(&placement.Drain{Backend: w.r.env.Table.Backends(room7.App)[1].ID, Draining: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			onOneAndTwoNodes(t, func(t *testing.T, owner, edge *testNode) {
				b := owner.attachBackend(tunnel.Native, secret, "first")
				defer edge.joinSDK(secret, 7, "ann").leave()
				before := owner.r.rooms.Row(room7)
				disable(edge, edge.attachResponsive("second", ""))
				fallSilent(b)
				time.Sleep(20 * time.Second)
				if after := owner.r.rooms.Row(room7); after != before {
					t.Errorf("the row changed from %+v to %+v", before, after)
				}
			})
		})
	}
}

// Rule 20.3: A silent SDK backend loses its tunnel after 3.5 s. It loses its rooms after the grace period, if another backend
// can run them. That backend must answer a heartbeat, must not be draining, and must have the version that the rooms require.
// Otherwise, and in an app whose rooms end with their backend, the silent backend keeps its rooms for the hold, gets no new
// ones while another backend exists, and handles each message once when it continues. If another backend appears in that time,
// the grace period starts again. This does not apply if its owner node stops meanwhile.
//
// Backends on one machine pause together, and reconnect one after the other.
func TestBackendsThatPauseTogetherKeepTheirRooms(t *testing.T) {
	for name, delay := range map[string]time.Duration{"within the grace period": Default().Grace / 2, "after it": 2 * Default().Grace} {
		t.Run(name, func(t *testing.T) {
			onOneAndTwoNodes(t, func(t *testing.T, owner, edge *testNode) {
				b := owner.attachBackend(tunnel.Native, secret, "first")
				defer edge.joinSDK(secret, 7, "ann").leave()
				before := owner.r.rooms.Row(room7)
				other := edge.attachResponsive("second", "")
				fallSilent(other)
				fallSilent(b)
				time.Sleep(10 * time.Second)
				edge.attachResponsive("second", "")
				time.Sleep(delay)
				if kept := owner.r.rooms.Row(room7).Assigns(before.Backend, before.Epoch); kept != (delay < Default().Grace) {
					t.Errorf("%v after the other backend has returned, the first has its room: %v", delay, kept)
				}
			})
		})
	}
}

func TestSilentBackendKeepsRoomsThatRequireItsVersion(t *testing.T) {
	withRollout(t, func(w []*testNode, version1 *fakeTunnel) {
		defer w[1].joinVersion("ann", "1").leave()
		w[0].attachResponsive("newer", "2")
		fallSilent(version1)
		time.Sleep(10 * time.Second)
		checkKeepsRoom7(t, w[0], true)
		next := w[0].attachResponsive("next", "1")
		time.Sleep(Default().Grace)
		awaitTimers()
		checkReceived(t, "the next backend", next.takeFrames(), "confirm; open 7 ann")
	})
}

func TestSilentBackendAndItsClientsWaitOnlyForTheHold(t *testing.T) {
	onOneAndTwoNodes(t, func(t *testing.T, owner, edge *testNode) {
		b := owner.attachBackend(tunnel.Native, secret, "only")
		ann := edge.joinSDK(secret, 7, "ann")
		defer ann.leave()
		owner.acceptAll(b)
		fallSilent(b)
		time.Sleep(Default().Hold + 2*time.Second)
		checkKeepsRoom7(t, owner, false)
		if got := ann.takeFrames(); !strings.Contains(got, "closed 4001") {
			t.Errorf("the client received %q", got)
		}
	})
}

// The link reports the backend's end before the table of the client's node does.
func TestLateTableDoesNotRestartTheHold(t *testing.T) {
	withCluster(t, 2, nil, func(_ *testCluster, w []*testNode) {
		owner, edge := w[0], w[1]
		b := owner.attachBackend(tunnel.Native, secret, "only")
		ann := edge.joinSDK(secret, 7, "ann")
		defer ann.leave()
		owner.acceptAll(b)
		fallSilent(b)
		edge.placer.pauseReplication(true)
		time.Sleep(Default().Hold + 10*time.Millisecond)
		edge.placer.pauseReplication(false)
		time.Sleep(Default().Grace / 2)
		checkReceived(t, "the client, within the grace period", ann.takeFrames(), "registered")
		time.Sleep(Default().Grace)
		if got := ann.takeFrames(); !strings.Contains(got, "closed 4001") {
			t.Errorf("the client received %q", got)
		}
	})
}

func TestClientsThatHaveWaitedForTheHoldStillReachAReadyBackend(t *testing.T) {
	onOneAndTwoNodes(t, func(t *testing.T, owner, edge *testNode) {
		b := owner.attachBackend(tunnel.Native, secret, "first")
		ann := edge.joinSDK(secret, 7, "ann")
		defer ann.leave()
		owner.acceptAll(b)
		owner.breakTunnel(b)
		time.Sleep(2 * time.Second)
		b = owner.attachBackend(tunnel.Native, secret, "slow to load")
		time.Sleep(Default().Hold + 10*time.Second)
		next := owner.attachResponsive("ready", "")
		fallSilent(b)
		time.Sleep(2 * time.Second)
		checkReceived(t, "the next backend", next.takeFrames(), "confirm; open 7 ann")
		if got := ann.takeFrames(); strings.Contains(got, "closed") {
			t.Errorf("the client received %q", got)
		}
	})
}

func TestSilentBackendKeepsRoomsThatWouldEndWithIt(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.attachBackend(tunnel.Native, secret, "first")
		w.endRoomsWithBackend()
		defer w.joinSDK(secret, 7, "ann").leave()
		w.attachResponsive("second", "")
		fallSilent(b)
		time.Sleep(10 * time.Second)
		checkKeepsRoom7(t, w, true)
		if load, _ := w.placer.loads.Load(w.r.rooms.Row(room7).Backend); load != uint32(wire.LoadDegraded) {
			t.Errorf("the silent backend has the load %v, so it may get new rooms", load)
		}
	})
}

func TestOnlyBackendThatClosesItsTunnelIsGoneAfterTheGracePeriod(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.attachBackend(tunnel.Native, secret, "only")
		defer w.joinSDK(secret, 7, "ann").leave()
		w.breakTunnel(b)
		time.Sleep(Default().Grace + time.Millisecond)
		checkKeepsRoom7(t, w, false)
	})
}

func TestDevNodeWaitsForADebuggerUntilAnotherBackendAttaches(t *testing.T) {
	withNode(t, func(c *Config) { c.WaitForDebugger = true }, func(w *testNode) {
		b := w.attachBackend(tunnel.Native, secret, "debugged")
		ann := w.joinSDK(secret, 7, "ann")
		defer ann.leave()
		w.attachBackend(tunnel.Native, secret, "earlier")
		w.fromBackend(b, func(s tunnel.Sink) { s.Load(tunnel.Load{}) })
		if !b.keepIfSilent() {
			t.Error("the node closes the tunnel for a backend that attached before the silence")
		}
		b.block(make(chan struct{}), 0)
		ann.send("behind a full window")
		time.Sleep(10 * Default().Hold)
		checkReceived(t, "client", ann.takeFrames(), "registered")
		if w.attachBackend(tunnel.Native, secret, "later"); b.keepIfSilent() {
			t.Error("the node keeps the tunnel although another backend has attached")
		}
	})
}
