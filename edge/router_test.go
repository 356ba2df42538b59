package edge

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const secret = "canary-secret-of-an-app, 22+ characters"

func TestClientIsNotifiedBeforeTheBackendAndLeavesWithTheLastTab(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.backend(tunnel.Legacy, secret, "s1")
		want(t, "backend", b.take(), "confirm")
		one := w.join(secret, 7, "ann")
		two := w.join(secret, 7, "ann")
		want(t, "client", one.take(), "registered")
		awaitLoad()
		want(t, "backend", b.take(), "open 7 ann; open 7 ann")
		w.fromBackend(b, func(s tunnel.Sink) { s.ToUser(7, 0, []byte("ann"), []byte("hi")) })
		want(t, "first tab", one.take(), "hi")
		want(t, "second tab", two.take(), "registered; hi")
		one.leave()
		want(t, "backend", b.take(), "")
		two.leave()
		want(t, "backend", b.take(), "close 7 ann")
	})
}

func TestMessagesKeepTheirOrderAndTheirApp(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b1 := w.backend(tunnel.Legacy, secret, "s1")
		b2 := w.backend(tunnel.Legacy, "another app's secret, long enough", "s1")
		p1, p2 := w.join(secret, 7, "ann"), w.join("another app's secret, long enough", 7, "ann")
		b1.take()
		b2.take()
		p1.send("a")
		p1.send("b")
		p2.send("c")
		want(t, "first app", b1.take(), `data 7 ann 1 "a"; data 7 ann 2 "b"`)
		want(t, "second app", b2.take(), `data 7 ann 1 "c"`)
		p1.take()
		w.fromBackend(b2, func(s tunnel.Sink) { s.ToUser(7, 0, []byte("ann"), []byte("x")) })
		want(t, "first app's client", p1.take(), "")
		p1.leave()
		p2.leave()
	})
}

func TestKickDoesNotMoveAFirmRoom(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.backend(tunnel.Legacy, secret, "s1")
		p := w.join(secret, 7, "ann")
		w.fromBackend(b, func(s tunnel.Sink) { s.ToUser(7, 0, []byte("ann"), []byte("welcome")) })
		b.take()
		p.take()
		w.backend(tunnel.Legacy, secret, "s2")
		w.fromBackend(b, func(s tunnel.Sink) { s.CloseUser(7, []byte("ann")) })
		want(t, "client", p.take(), "closed 4000 "+wire.CodeRoomNotFound.Reason())
		want(t, "backend", b.take(), "close 7 ann")
		p.leave()
		q := w.join(secret, 7, "bob")
		want(t, "backend", b.take(), "open 7 bob")
		q.leave()
	})
}

func TestRoomThatItsBackendDoesNotHaveLeavesNoRow(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.backend(tunnel.Legacy, secret, "s1")
		p := w.join(secret, 7, "ann")
		b.take()
		w.fromBackend(b, func(s tunnel.Sink) { s.CloseUser(7, []byte("ann")) })
		want(t, "backend", b.take(), "") // the node sends no UNSUBSCRIBE for a room that the backend did not find
		p.leave()
		if _, ok := w.r.env.Table.Lookup(wire.AppIDOf(secret), 7); ok {
			t.Error("the row is still there")
		}
		if _, refusal := w.tryJoin(secret, 7, "ann"); refusal == nil || refusal.Code != wire.CodeRoomNotFound {
			t.Errorf("a second try within 5 s got %v, want 4000", refusal)
		}
		time.Sleep(6 * time.Second)
		w.join(secret, 7, "ann").leave()
	})
}

func TestUnusedTentativeRowExpiresAfterAMinute(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		w.backend(tunnel.Legacy, secret, "s1")
		app := wire.AppIDOf(secret)
		w.join(secret, 7, "ann").leave()
		time.Sleep(50 * time.Second)
		if _, ok := w.r.env.Table.Lookup(app, 7); !ok {
			t.Fatal("the row was removed too early")
		}
		p := w.join(secret, 7, "ann")
		time.Sleep(2 * time.Minute)
		if _, ok := w.r.env.Table.Lookup(app, 7); !ok {
			t.Fatal("the row was removed despite an open session")
		}
		p.leave()
		time.Sleep(70 * time.Second)
		if _, ok := w.r.env.Table.Lookup(app, 7); ok {
			t.Error("the row of a room without sessions is there after a minute")
		}
	})
}

func TestBackendBackWithinItsGraceKeepsItsRooms(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.backend(tunnel.Legacy, secret, "s1")
		ann, bob := w.join(secret, 7, "ann"), w.join(secret, 7, "bob")
		awaitLoad()
		w.backend(tunnel.Legacy, secret, "s2")
		w.breakTunnel(b)
		ann.send("held")
		bob.leave()
		time.Sleep(2 * time.Second)
		again := w.backend(tunnel.Legacy, secret, "s1")
		awaitLoad()
		want(t, "backend", again.take(), `confirm; close 7 bob; open 7 ann; data 7 ann 1 "held"`)
		want(t, "client", ann.take(), "registered")
		ann.leave()
	})
}

func TestRoomsMoveWhenTheGraceExpires(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b1 := w.backend(tunnel.Legacy, secret, "s1")
		ann := w.join(secret, 7, "ann")
		b2 := w.backend(tunnel.Legacy, secret, "s2")
		b2.take()
		w.breakTunnel(b1)
		ann.send("held")
		time.Sleep(2900 * time.Millisecond)
		want(t, "the other backend", b2.take(), "")
		time.Sleep(200*time.Millisecond + loadTimeout)
		want(t, "the other backend", b2.take(), `open 7 ann; data 7 ann 1 "held"`)
		// The first backend reconnects, and may still consider ann subscribed.
		back := w.backend(tunnel.Legacy, secret, "s1")
		want(t, "the returned backend", back.take(), "confirm; close 7 ann")
		w.fromBackend(back, func(s tunnel.Sink) { s.ToUser(7, 0, []byte("ann"), []byte("zombie")) })
		want(t, "client", ann.take(), "registered")
		ann.leave()
	})
}

func TestNativeGoodbyeMovesRoomsAtOnce(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b1 := w.backend(tunnel.Native, secret, "s1")
		ann := w.join(secret, 7, "ann")
		b2 := w.backend(tunnel.Native, secret, "s2")
		b2.take()
		w.fromBackend(b1, func(s tunnel.Sink) { s.Leaving() })
		w.breakTunnel(b1)
		want(t, "the other backend", b2.take(), "open 7 ann")
		ann.leave()
	})
}

func TestOpenSessionsAreHeldAndThenClosed(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.backend(tunnel.Legacy, secret, "s1")
		ann := w.join(secret, 7, "ann")
		ann.take()
		w.breakTunnel(b)
		returned := make(chan error, 1)
		w.r.env.Go(func(context.Context) { returned <- ann.session.Down([]byte("held")) })
		time.Sleep(29 * time.Second)
		want(t, "client", ann.take(), "")
		time.Sleep(2 * time.Second)
		want(t, "client", ann.take(), "closed 4001 "+wire.CodeNoBackend.Reason())
		select {
		case err := <-returned:
			if err == nil {
				t.Error("a held message of a closed session was passed on")
			}
		default:
			t.Error("the reader of a closed session still waits")
		}
		ann.leave()
	})
}

// Heartbeats let a native client distinguish a waiting node from a dead one.
func TestClientWhoseMessageWaitsGetsHeartbeats(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.backend(tunnel.Native, secret, "s1")
		ann := w.joinSDK(secret, 7, "ann")
		w.breakTunnel(b)
		ann.send("held")
		time.Sleep(10*time.Second + 100*time.Millisecond)
		if n := ann.alive.Load(); n != 10 {
			t.Errorf("%d heartbeats in 10 s", n)
		}
		w.backend(tunnel.Native, secret, "s2")
		time.Sleep(10 * time.Second)
		if n := ann.alive.Load(); n != 10 {
			t.Errorf("%d heartbeats after the message was passed on", n-10)
		}
		ann.leave()
	})
}

func TestJoinWaitsForABackend(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		start := time.Now()
		_, refusal := w.tryJoin(secret, 7, "ann")
		if refusal == nil || refusal.Code != wire.CodeNoBackend || time.Since(start) != 5*time.Second {
			t.Fatalf("refused with %v after %v, want 4001 after 5 s", refusal, time.Since(start))
		}
		w.r.env.Go(func(context.Context) {
			time.Sleep(2 * time.Second)
			w.serve(newFakeTunnel(tunnel.Legacy), secret, "s1")
		})
		w.join(secret, 7, "ann").leave()
	})
}

func TestSecondProcessWithOneBackendName(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		old := w.backend(tunnel.Legacy, secret, "s1")
		old.take()
		old.alive = true
		second := newFakeTunnel(tunnel.Legacy)
		w.attach(second, secret, "s1")
		time.Sleep(1100 * time.Millisecond)
		select {
		case reason := <-second.done:
			want(t, "second process", reason, refusedTaken)
		default:
			t.Fatal("a second process with a duplicate storeId was not closed after 1 s")
		}
		want(t, "second process", second.take(), "")
		old.alive = false
		third := newFakeTunnel(tunnel.Legacy)
		w.attach(third, secret, "s1")
		time.Sleep(4 * time.Second) // the probe times out after 3 s
		want(t, "third process", third.take(), "confirm")
	})
}

func TestCreateReturnsWhenTheBackendHasTheRoom(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		legacy := w.backend(tunnel.Legacy, secret, "s1")
		legacy.take()
		id, err := w.r.Create(w.ctx, api.CreateRequest{App: wire.AppIDOf(secret), User: "ann", Data: []byte("map")})
		if err != nil {
			t.Fatal(err)
		}
		want(t, "legacy", legacy.take(), `new `+id.String()+` ann "map"`)
		if row, ok := w.r.env.Table.Lookup(wire.AppIDOf(secret), id); !ok || row.Pending || row.Tentative {
			t.Errorf("row %+v %v, want a firm one", row, ok)
		}
	})
}

func TestCreateIsRetriedIfANativeBackendRefuses(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b1, b2 := w.backend(tunnel.Native, secret, "s1"), w.backend(tunnel.Native, secret, "s2")
		answers := make(chan error, 1)
		w.r.env.Go(func(ctx context.Context) {
			_, err := w.r.Create(ctx, api.CreateRequest{App: wire.AppIDOf(secret), User: "ann"})
			answers <- err
		})
		synctest.Wait()
		app := wire.AppIDOf(secret)
		row, _ := w.r.env.Table.Lookup(app, 1001)
		w.fromBackend(b1, func(s tunnel.Sink) { s.RoomRefused(1001, row.Epoch, wire.CodeTryLater, nil) })
		row, ok := w.r.env.Table.Lookup(app, 1002)
		if !ok || !row.Pending {
			t.Fatal("the create was not repeated under a new id")
		}
		w.fromBackend(b2, func(s tunnel.Sink) { s.RoomAccepted(1002, row.Epoch) })
		if err := <-answers; err != nil {
			t.Error(err)
		}
		if _, ok := w.r.env.Table.Lookup(app, 1001); ok {
			t.Error("the refused row is still there")
		}
		want(t, "the refusing backend", b1.take(), `confirm; new `+wire.RoomID(1001).String()+` ann ""; not-owner `+wire.RoomID(1001).String())
	})
}

func TestBroadcastReachesJoinedSessionsOnly(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.backend(tunnel.Native, secret, "s1")
		ann, bob := w.join(secret, 7, "ann"), w.join(secret, 7, "bob")
		row, _ := w.r.env.Table.Lookup(wire.AppIDOf(secret), 7)
		w.fromBackend(b, func(s tunnel.Sink) {
			s.SessionAccepted(1)
			s.ToAll(7, row.Epoch, 0, []byte("one"), false)
			s.SessionAccepted(2)
			s.ToAll(7, row.Epoch, 1, []byte("two"), false)
			s.ToAll(7, row.Epoch-1, 0, []byte("stale"), false)
			s.ToSession(1, 1, []byte("three"), false)
		})
		want(t, "ann", ann.take(), "registered; one; three")
		want(t, "bob", bob.take(), "registered; two")
		ann.leave()
		bob.leave()
	})
}

func TestReleasedRoomWithSessionsIsPlacedAgain(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b1 := w.backend(tunnel.Native, secret, "s1")
		ann := w.join(secret, 7, "ann")
		b2 := w.backend(tunnel.Native, secret, "s2")
		w.placer.next = w.r.env.Table.Backends(wire.AppIDOf(secret))[1].ID
		b1.take()
		b2.take()
		row, _ := w.r.env.Table.Lookup(wire.AppIDOf(secret), 7)
		w.fromBackend(b1, func(s tunnel.Sink) {
			s.SessionAccepted(1)
			s.RoomReleased(7, row.Epoch)
		})
		want(t, "first", b1.take(), "released 7")
		want(t, "second", b2.take(), "open 7 ann")
		ann.leave()
	})
}

func TestBackPressureStopsTheReaderOnly(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.backend(tunnel.Legacy, secret, "s1")
		ann := w.join(secret, 7, "ann")
		b.take()
		b.mu.Lock()
		full := make(chan struct{})
		b.full = full
		b.mu.Unlock()
		ann.send("waits")
		want(t, "backend", b.take(), "")
		b.block(nil, 0)
		close(full)
		synctest.Wait()
		want(t, "backend", b.take(), `data 7 ann 1 "waits"`)
		ann.leave()
	})
}

func TestUnknownRoomsAreLimitedPerAddress(t *testing.T) {
	limit := func(c *Config) { c.UnknownRate.PerAddr = 1 }
	withNode(t, limit, func(w *testNode) {
		w.backend(tunnel.Legacy, secret, "s1")
		for i := range 4 {
			w.join(secret, wire.RoomID(100+i), "ann").leave()
		}
		if _, refusal := w.tryJoin(secret, 200, "ann"); refusal == nil || refusal.Code != wire.CodeTryLater {
			t.Errorf("got %v, want 1013", refusal)
		}
		w.join(secret, 100, "ann").leave() // the limit does not apply to rooms in the table
	})
}

func TestForeignSecretsAreRefused(t *testing.T) {
	listed := func(c *Config) { c.OpenApps = false }
	withNode(t, listed, func(w *testNode) {
		b := w.backend(tunnel.Legacy, secret, "s1")
		select {
		case reason := <-b.done:
			want(t, "backend", reason, wire.CodeUnknownApp.String())
		default:
			t.Fatal("an app that is not listed was served")
		}
	})
}

// The client's details reach the backend from any node, and again after a reconnect.
func TestBackendsReceiveClientDetails(t *testing.T) {
	onOneAndTwoNodes(t, func(t *testing.T, owner, edge *testNode) {
		b := owner.backend(tunnel.Native, secret, "s1")
		ann := &player{fakeOut: &fakeOut{}, w: edge}
		q := joinOfSDK(secret, 7, "ann", ann.fakeOut)
		q.RoomName, q.Name, q.Data, q.Addr = "Café №7", "Ann", []byte("team red"), netip.MustParseAddr("192.0.2.7")
		q.Transport, q.RTT, q.Version = "tcp", 20*time.Millisecond, "2.0"
		session, refusal := edge.r.Join(edge.ctx, q)
		if refusal != nil {
			t.Fatal(refusal)
		}
		ann.session = session
		synctest.Wait()
		for range 2 {
			var body wire.JoinBody
			if err := body.Decode(b.join); err != nil {
				t.Fatal(err)
			}
			if string(body.Room) != "Café №7" || string(body.Name) != "Ann" || string(body.Data) != "team red" || string(body.Addr) != "192.0.2.7" ||
				string(body.Transport) != "tcp" || body.RTTMs != 20 || string(body.Version) != "2.0" {
				t.Errorf("the backend received %+v", body)
			}
			owner.breakTunnel(b)
			b = owner.backend(tunnel.Native, secret, "s1")
			awaitTimers()
		}
		for _, w := range []*testNode{owner, edge} {
			if name := w.r.RoomName(wire.AppIDOf(secret), 7); name != "Café №7" {
				t.Errorf("a node calls the room %q", name)
			}
		}
		ann.leave()
	})
}

// Unreliable messages overtake blocked reliable messages, and are dropped while the backend has no tunnel. They use no
// sequence numbers.
func TestUnreliableMessagesNeverWait(t *testing.T) {
	for _, kind := range []tunnel.Kind{tunnel.Native, tunnel.Legacy} {
		onOneAndTwoNodes(t, func(t *testing.T, owner, edge *testNode) {
			b := newFakeTunnel(kind)
			owner.attach(b, secret, "s1")
			ann := edge.joinSDK(secret, 7, "ann")
			awaitLoad()
			loose := func(msg string) { ann.session.Datagram([]byte(msg)) }
			loose("one")
			ann.send("first")
			full := make(chan struct{})
			b.block(full, 0)
			ann.send("second") // this message waits for the blocked backend
			loose("two")
			awaitLoad()
			received := b.take()
			if !strings.Contains(received, `unreliable 7 ann "one"`) || !strings.HasSuffix(received, `unreliable 7 ann "two"`) {
				t.Errorf("the backend received %s", received)
			}
			b.block(nil, 0)
			close(full)
			awaitLoad()
			want(t, "backend", b.take(), `data 7 ann 2 "second"`)
			owner.fromBackend(b, func(s tunnel.Sink) { s.Acked(1, 2) })
			owner.breakTunnel(b)
			loose("three")
			awaitLoad()
			b = owner.backend(kind, secret, "s1")
			awaitLoad()
			if received := b.take(); strings.Contains(received, "three") {
				t.Errorf("after the break the backend received %s", received)
			}
			dropped := owner.r.env.Stats.DroppedNotReady.Load()
			if edge != owner {
				dropped += edge.r.env.Stats.DroppedNotReady.Load()
			}
			if dropped != 1 {
				t.Errorf("%d messages are counted as dropped", dropped)
			}
			ann.leave()
		})
	}
}
