package cluster_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	fraToIad = 90 * time.Millisecond
	iadToSyd = 200 * time.Millisecond
	fraToSyd = 280 * time.Millisecond
	// batchingDelay allows for the pauses in which batches form. It is less than the shortest round trip.
	batchingDelay = 50 * time.Millisecond
)

// world has one voter in each of three regions, and its leader in fra.
type world struct {
	*clustertest.Cluster
	t             *testing.T
	fra, iad, syd *clustertest.Node
}

func newWorld(t *testing.T) *world {
	c := clustertest.NewCluster(t)
	c.Configure = func(_ string, cfg *cluster.Config) { cfg.Profile = placement.MultiRegion }
	w := &world{c, t, c.Add("fra", "fra"), c.Add("iad", "iad"), c.Add("syd", "syd")}
	w.setLoss(0)
	for _, n := range c.All() {
		n.Start().WaitJoined()
	}
	c.WaitVoters(3)
	time.Sleep(5 * time.Second) // the leader measures the round trips
	if c.Leader() != w.fra {
		t.Fatalf("%s leads", c.Leader().Name)
	}
	return w
}

func (w *world) setLoss(loss float64) {
	w.Net.SetBoth("fra", "iad", memnet.Path{Delay: fraToIad / 2, Loss: loss})
	w.Net.SetBoth("iad", "syd", memnet.Path{Delay: iadToSyd / 2, Loss: loss})
	w.Net.SetBoth("fra", "syd", memnet.Path{Delay: fraToSyd / 2, Loss: loss})
}

// placeRooms places and confirms named rooms at a node, with random pauses around the given one. It returns the sorted times until
// the owner's table had each row.
func (w *world) placeRooms(at, owner *clustertest.Node, rooms int, pause time.Duration) []time.Duration {
	took := make([]time.Duration, rooms)
	var all sync.WaitGroup
	random := rand.New(rand.NewPCG(1, uint64(time.Now().UnixNano()))) // in fake time, each call gets its own fixed seed
	for i := range took {
		room := wire.RoomID(random.Uint64())
		all.Go(func() {
			ctx, began := w.t.Context(), time.Now()
			row, err := at.Get().Place(ctx, placement.PlaceRequest{App: app, Room: room})
			if err == nil {
				err = owner.Get().Table().WaitIndex(ctx, row.Epoch.Index())
			}
			took[i] = time.Since(began)
			if err == nil {
				err = owner.Get().Confirm(ctx, app, room, row.Epoch)
			}
			if err != nil {
				w.t.Error(err)
			}
		})
		time.Sleep(pause/2 + time.Duration(random.Int64N(int64(pause))))
	}
	all.Wait()
	slices.Sort(took)
	return took
}

func (w *world) checkSlowest(what string, took []time.Duration, roundTrips time.Duration) {
	w.t.Helper()
	w.t.Logf("%s: median %v, slowest %v, round trips %v", what, took[len(took)/2], slices.Max(took), roundTrips)
	if slowest := slices.Max(took); slowest > roundTrips+batchingDelay {
		w.t.Errorf("%s: a room took %v, and its round trips take %v", what, slowest, roundTrips)
	}
}

// Rule distance.1: A change of the table waits for the leader and its quorum once.
func TestNewRoomWaitsForTheLeaderAndItsQuorumOnce(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		register(t, w.syd, "a")
		for _, pause := range []time.Duration{2 * time.Second, 100 * time.Millisecond, 5 * time.Millisecond} {
			rooms := min(int(10*time.Second/pause), 100)
			every := ", every " + pause.String()
			w.checkSlowest("syd"+every, w.placeRooms(w.syd, w.syd, rooms, pause), fraToSyd+fraToIad)
			w.checkSlowest("iad"+every, w.placeRooms(w.iad, w.iad, rooms, pause), 2*fraToIad)
			w.checkSlowest("fra"+every, w.placeRooms(w.fra, w.fra, rooms, pause), fraToIad)
			w.checkSlowest("iad for syd"+every, w.placeRooms(w.iad, w.syd, rooms, pause), fraToIad/2+fraToIad+fraToSyd/2)
		}
	})
}

// A lost packet delays the rooms behind it, and leaves no lasting delay.
//
// Proves rule distance.1.
func TestNewRoomsBearLoss(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		register(t, w.syd, "a")
		w.setLoss(0.02)
		took := w.placeRooms(w.syd, w.syd, 200, 100*time.Millisecond)
		t.Logf("with loss: median %v, slowest %v", took[len(took)/2], slices.Max(took))
		w.checkSlowest("the fastest with loss", took[:5], fraToSyd+fraToIad)
		w.setLoss(0)
		w.Net.Break("fra", "syd")
		time.Sleep(5 * time.Second)
		w.checkSlowest("afterwards", w.placeRooms(w.syd, w.syd, 20, 100*time.Millisecond), fraToSyd+fraToIad)
	})
}

// Rule distance.4: A far follower that is slow, hangs or refuses entries catches up.
//
// Each request costs a follower a sync, so requests must not pile up before a slow disk.
func TestFarFollowerWithASlowDiskKeepsUp(t *testing.T) {
	for name, test := range map[string]struct {
		slowDown func(*clustertest.Disk)
		limit    time.Duration
	}{
		"100 ms": {func(d *clustertest.Disk) { d.SetSyncDelay(100 * time.Millisecond) }, time.Second},
		"1 s":    {func(d *clustertest.Disk) { d.SetSyncDelay(time.Second) }, 5 * time.Second},
		"hung":   {func(d *clustertest.Disk) { d.Hang(); time.AfterFunc(11*time.Second, d.Heal) }, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				w := newWorld(t)
				register(t, w.fra, "a")
				time.AfterFunc(time.Second, func() { test.slowDown(w.syd.Disk) })
				w.checkSlowest("fra", w.placeRooms(w.fra, w.fra, 400, 20*time.Millisecond), fraToIad)
				began := time.Now()
				testenv.Check(t, w.syd.Get().Table().WaitIndex(t.Context(), w.fra.Get().Table().Index()))
				t.Logf("the follower was %v behind", time.Since(began))
				if behind := time.Since(began); behind > test.limit {
					t.Errorf("the follower was %v behind", behind)
				}
				w.syd.Disk.Heal()
			})
		})
	}
}

// Rule distance.3: Rooms and drains that are not committed yet count in placement.
func TestRoomsOnTheirWayToTheQuorumCount(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		leader := w.fra.Get()
		a, b := register(t, w.fra, "a"), register(t, w.fra, "b")
		testenv.Check(t, leader.PutApp(t.Context(), app, placement.Secret{Hash: [32]byte{1}}, placement.AppSettings{MaxRooms: 5}))
		// placeEach starts one placement for each batch, all within one round trip to the quorum.
		placeEach := func(rooms ...wire.RoomID) ([]placement.Row, []error) {
			rows, errs := make([]placement.Row, len(rooms)), make([]error, len(rooms))
			var all sync.WaitGroup
			for i, room := range rooms {
				time.Sleep(15 * time.Millisecond)
				all.Go(func() { rows[i], errs[i] = leader.Place(t.Context(), placement.PlaceRequest{App: app, Room: room}) })
			}
			all.Wait()
			return rows, errs
		}
		rows, errs := placeEach(1, 2, 1)
		if errors.Join(errs...) != nil || rows[0].Backend != a.Backend || rows[1].Backend != b.Backend || rows[2] != rows[0] {
			t.Errorf("want a room on each backend, and one row for the repeated room: %+v, %v", rows, errs)
		}
		go func() { _ = cluster.Commit(t.Context(), leader, &placement.Drain{Backend: a.Backend, Draining: true}) }()
		rows, errs = placeEach(3, 4, 5, 6)
		if slices.ContainsFunc(rows[:3], func(r placement.Row) bool { return r.Backend != b.Backend }) {
			t.Errorf("want no room on the backend that drains: %+v, %v", rows, errs)
		}
		if !errors.Is(errs[3], placement.ErrTooManyRooms) {
			t.Errorf("the room beyond the limit got %v", errs[3])
		}
	})
}

func TestFarLeaderHandsOverUnderLoad(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		register(t, w.syd, "a")
		time.AfterFunc(time.Second, func() {
			if err := cluster.TransferLeadership(t.Context(), w.fra.Get(), ""); err != nil {
				t.Error(err)
			}
		})
		w.placeRooms(w.syd, w.syd, 100, 50*time.Millisecond)
		if w.Leader() == w.fra {
			t.Error("the leader has not changed")
		}
	})
}
