package edge

import (
	"context"
	"encoding/binary"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/bridge"
	"github.com/trunkline-edge/trunkline/edge/link"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// noReceiver is a link.Receiver that ignores all calls.
type noReceiver struct{}

func (noReceiver) Take([]byte) error { return nil }
func (noReceiver) Drained()          {}
func (noReceiver) Writable()         {}
func (noReceiver) Resumed()          {}
func (noReceiver) Ended(error)       {}

// peerOf returns an inbound flow on which the test plays the peer.
func peerOf(owner, other *world, entry placement.Backend) *bridge.Inbound {
	return owner.r.bridge.Accept(other.placer.node, entry.ID, entry.Gen, nullFlow{})
}

// owned places room 7 on a new backend, and returns a peer's flow to that backend.
func owned(owner, other *world, kind tunnel.Kind) (b *fakeTunnel, in *bridge.Inbound, row placement.Row) {
	b = owner.backend(kind, secret, "s1")
	app := wire.AppIDOf(secret)
	entry := owner.r.env.Table.Backends(app)[0]
	owner.placer.apply(&placement.Create{App: app, Room: 7, Backend: entry.ID, Mode: placement.FirmRow})
	synctest.Wait()
	row, _ = owner.r.env.Table.Lookup(app, 7)
	b.take()
	return b, peerOf(owner, other, entry), row
}

func remote(row placement.Row, channel uint32, user string) tunnel.Session {
	return tunnel.Session{Channel: channel, Room: 7, Epoch: row.Epoch, User: user, Next: 1, Conn: wire.ConnID{Seq: uint64(channel)}}
}

func remotesIn(w *world) int64 { return w.r.env.Stats.RemoteSessions.Load() }

// The row is released after the bridge has checked the table, but before the session has joined.
func TestRemoteSessionDoesNotEnterARoomThatHasMoved(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		_, in, row := owned(w[0], w[1], tunnel.Legacy)
		w[0].r.rooms.Update(room7, func(*room.Room) {
			go in.Open(remote(row, 1, "ann"))
			for range 100 {
				runtime.Gosched() // synctest cannot wait for a goroutine that blocks on a mutex
			}
			w[0].placer.apply(&placement.Release{App: room7.App, Room: 7, Epoch: row.Epoch})
		})
		synctest.Wait()
		if n := remotesIn(w[0]); n != 0 {
			t.Errorf("%d remote sessions are left", n)
		}
		if w[0].r.rooms.Find(room7) != nil {
			t.Error("the unused room still exists")
		}
	})
}

func TestForgottenRemoteSessionsLeaveTheirRoom(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		b, in, row := owned(w[0], w[1], tunnel.Legacy)
		in.Open(remote(row, 1, "ann"))
		in.NewRoom(7, row.Epoch, []byte("ann"), nil) // the room already exists
		loads()
		want(t, "backend", b.take(), "open 7 ann; close 7 ann")
		if n := remotesIn(w[0]); n != 0 {
			t.Errorf("%d remote sessions are left", n)
		}
	})
}

func TestRemoteSessionIsOfTheNodeThatSaysSo(t *testing.T) {
	inNodes(t, 3, nil, func(_ *nodes, w []*world) {
		b, in, row := owned(w[0], w[1], tunnel.Legacy)
		entry := w[0].r.env.Table.Backends(wire.AppIDOf(secret))[0]
		mean := peerOf(w[0], w[2], entry)
		in.Open(remote(row, 1, "ann"))
		theirs := remote(row, 1, "ann")
		theirs.Conn.Node = w[1].placer.node
		mean.Open(theirs)
		if n := remotesIn(w[0]); n != 2 {
			t.Errorf("%d remote sessions are left", n)
		}
		loads()
		want(t, "backend", b.take(), "open 7 ann; open 7 ann")
	})
}

func TestUnusedFlowsLeaveNothingBehind(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		_, in, _ := owned(w[0], w[1], tunnel.Legacy)
		synctest.Wait()
		before := runtime.NumGoroutine()
		in.Ended(link.ErrOver)
		if n := runtime.NumGoroutine(); n > before {
			t.Errorf("%d goroutines were started", n-before)
		}
	})
}

func TestNoticeOfFormerUsersIsForLegacyBackendsOnly(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		b, _, row := owned(w[0], w[1], tunnel.Native)
		notice := leaveNotice(row.Backend)
		w[0].r.bridge.HandleNotice(w[1].placer.node, notice)
		synctest.Wait()
		want(t, "backend", b.take(), "")
	})
}

func TestNoticesOfAnotherNodeAreBounded(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		notice := leaveNotice(4711)
		before := runtime.NumGoroutine()
		for range 2 * 10_000 {
			w[0].r.bridge.HandleNotice(w[1].placer.node, notice)
		}
		if n := runtime.NumGoroutine() - before; n > 10_000 {
			t.Errorf("%d goroutines were started", n)
		}
	})
}

// A session's backlog is flushed and acknowledged before the link's reader can forward the session's next message.
func TestBacklogIsFlushedBeforeLaterMessages(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		b, in, row := owned(w[0], w[1], tunnel.Legacy)
		in.Open(remote(row, 1, "ann"))
		in.Open(remote(row, 2, "bob"))
		loads()
		full := make(chan struct{})
		b.blocks(full, 0)
		in.Data(1, 1, []byte("one"), false)
		in.Data(2, 1, []byte("two"), false)
		synctest.Wait()
		b.take()
		b.flushed = func() { b.note("flush") }
		b.blocks(nil, 0)
		close(full)
		synctest.Wait()
		want(t, "backend", b.take(), `data 7 ann 1 "one"; flush; data 7 bob 1 "two"; flush`)
	})
}

func TestRoomDoesNotLiveByARowThatHasMovedOn(t *testing.T) {
	inNodes(t, 1, nil, func(_ *nodes, w []*world) {
		app := wire.AppIDOf(secret)
		b1, b2 := w[0].backend(tunnel.Native, secret, "s1"), w[0].backend(tunnel.Native, secret, "s2")
		ins := w[0].r.env.Table.Backends(app)
		w[0].placer.apply(&placement.Create{App: app, Room: 7, Backend: ins[0].ID, Mode: placement.FirmRow})
		row, _ := w[0].r.env.Table.Lookup(app, 7)
		w[0].placer.apply(&placement.Release{App: app, Room: 7, Epoch: row.Epoch})
		w[0].placer.apply(&placement.Create{App: app, Room: 7, Backend: ins[1].ID, Mode: placement.FirmRow})
		synctest.Wait()
		w[0].r.rooms.Update(room7, func(rm *room.Room) {
			if w[0].r.owner.Route(rm, room.Row(row)) != nil {
				t.Error("got a route for a stale row")
			}
		})
		b1.take()
		b2.take()
		ann := w[0].joins(secret, 7, "ann")
		want(t, "the former backend", b1.take(), "")
		want(t, "the backend", b2.take(), "open 7 ann")
		ann.leaves()
	})
}

func TestRoomLeavesItsOldBackendWhileTheNewOneHasNoTunnel(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		b1, b2 := w.backend(tunnel.Native, secret, "s1"), w.backend(tunnel.Native, secret, "s2")
		ann := w.joins(secret, 7, "ann")
		w.breaks(b2)
		w.placer.next = w.r.env.Table.Backends(room7.App)[1].ID
		w.placer.apply(&placement.Release{App: room7.App, Room: 7, Epoch: w.r.rooms.Row(room7).Epoch})
		synctest.Wait()
		ann.sends("held")
		want(t, "old backend", b1.take(), "confirm; open 7 ann")
		want(t, "new backend", w.backend(tunnel.Native, secret, "s2").take(), `confirm; open 7 ann; data 7 ann 1 "held"`)
		ann.leaves()
	})
}

func TestTunnelTakesThePlaceOfAFlow(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		w[0].backend(tunnel.Native, secret, "s1")
		ann := w[1].joins(secret, 7, "ann")
		want(t, "backend", w[1].backend(tunnel.Native, secret, "s1").take(), "confirm; open 7 ann")
		if n := w[1].r.env.Stats.OutboundFlows.Load(); n != 0 {
			t.Errorf("%d flows are left", n)
		}
		ann.leaves()
	})
}

func TestLinkToANodeWhoseLeaseHasEndedIsClosed(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		w[0].r.bridge.Links.Flow(4711, 1, 1, noReceiver{})
		time.Sleep(4 * time.Second)
		if peers := w[0].r.Peers(); len(peers) > 0 {
			t.Errorf("there are links to %v", peers)
		}
	})
}

func TestBackendHearsThatACreateWasTakenBackByANodeOutOfReach(t *testing.T) {
	inNodes(t, 2, nil, func(c *nodes, w []*world) {
		b, in, _ := owned(w[0], w[1], tunnel.Native)
		app := wire.AppIDOf(secret)
		entry := w[0].r.env.Table.Backends(app)[0]
		w[1].placer.apply(&placement.Create{App: app, Room: 8, Backend: entry.ID, Mode: placement.PendingRow})
		row, _ := w[0].r.env.Table.Lookup(app, 8)
		in.NewRoom(8, row.Epoch, []byte("ann"), []byte("data"))
		w[0].says(b, func(s tunnel.Sink) { s.RoomAccepted(8, row.Epoch) })
		want(t, "backend", b.take(), `new 8 ann "data"`)
		w[1].placer.apply(&placement.Remove{App: app, Room: 8, Epoch: row.Epoch})
		synctest.Wait()
		want(t, "backend", b.take(), "not-owner 8")
	})
}

// A client floods a blocked room with empty messages. The other sessions of its node keep working.
func TestClientIsHeldWhereMuchOfItsWaits(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		b := w[0].backend(tunnel.Legacy, secret, "s1")
		ann, bob := w[1].joins(secret, 7, "ann"), w[1].joins(secret, 8, "bob")
		b.take()
		full := make(chan struct{})
		b.blocks(full, 7)
		const messages = maxBacklogRequests + 1000
		done := make(chan struct{})
		w[1].r.env.Go(func(context.Context) {
			defer close(done)
			for range messages {
				if ann.session.Down(nil) != nil {
					return
				}
				ann.session.Drained()
			}
		})
		settle()
		if n := w[0].r.env.Stats.FlowsCut.Load(); n > 0 {
			t.Errorf("%d flows were cut", n)
		}
		bob.sends("unhindered")
		b.blocks(nil, 0)
		close(full)
		<-done
		settle()
		if heard := b.take(); strings.Count(heard, "data 7 ann") != messages || !strings.Contains(heard, `data 8 bob 1 "unhindered"`) {
			t.Errorf("%d of %d messages arrived", strings.Count(heard, "data 7 ann"), messages)
		}
		ann.leaves()
		bob.leaves()
	})
}

// A node ends its flow, and then the backend attaches to another node. Only the former owner still has the remote session.
func TestRemoteSessionOfAnEndedFlowIsUnsubscribedAtTheNextOwner(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		b, in, row := owned(w[0], w[1], tunnel.Legacy)
		in.Open(remote(row, 1, "ann"))
		want(t, "backend", b.take(), "open 7 ann")
		in.Ended(link.ErrOver)
		again := w[1].backend(tunnel.Legacy, secret, "s1")
		time.Sleep(2 * syncTimeout)
		if heard := again.take(); !strings.Contains(heard, "close 7 ann") {
			t.Errorf("the backend got %q, want that ann has left", heard)
		}
	})
}

// leaveNotice returns a notice that ann has left room 7.
func leaveNotice(backend wire.BackendID) []byte {
	b := binary.BigEndian.AppendUint64([]byte{2}, uint64(backend))
	return append(binary.BigEndian.AppendUint64(b, 7), "\x00\x03ann"...)
}
