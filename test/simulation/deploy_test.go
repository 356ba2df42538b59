package simulation

import (
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file adds two backend versions and deploys with the wrong store, and checks the invariants "versions" and "stores".

const rightStore, wrongStore wire.StoreID = 1, 2

// backendVersions is by machine, so each version returns after a crash, and no requirement has to lapse.
var backendVersions = [maxBackends]string{"1", "2", "2"}

// planDeploys lets clients require the versions of their rooms, and deploys the wrong store to some backends.
func (w *world) planDeploys() {
	for range 2 + w.intn(6) {
		w.after(w.between(500*ms, w.lastFaultAt), func() {
			n := w.nodes[w.intn(nodeCount)]
			n.after(0, func() { n.requireVersion(wire.RoomID(w.intn(roomCount))) })
		})
	}
	w.after(w.between(firstFaultAt, w.lastFaultAt), func() {
		if entry, _ := w.leader.table.App(app); entry.Store == 0 { // the first store that gets a room is the right one by definition
			return
		}
		rollbackAfter := w.faultLength()
		for i := range 1 + w.intn(len(w.backends)) {
			w.deploy(i, wrongStore)
			w.after(rollbackAfter, func() { w.deploy(i, rightStore) })
		}
	})
}

func (w *world) deploy(i int, store wire.StoreID) {
	w.deployed[i] = store
	w.crashBackend(i, 10*ms)
	w.calmAt = max(w.calmAt, w.now+time.Second)
}

func (n *node) requireVersion(room wire.RoomID) {
	if row, known := n.table.Lookup(app, room); known {
		n.propose(&placement.RequireVersion{App: app, Room: room, Epoch: row.Epoch}, func(placement.Result) {})
	}
}

// choose stands for the leader's choice of a backend, and for the edge node that passes a required version on.
func (n *node) choose(room wire.RoomID, in placement.Inputs) (wire.BackendID, error) {
	in.Candidates, in.Needs = n.table.Candidates(app, nil), n.table.Needs(app, room)
	if in.Needs.Required {
		in.Version = in.Needs.Version
	}
	to, err := placement.Choose(in)
	if backend, live := n.table.Backend(to); err == nil && live && n == n.w.leader {
		n.checkChoice(room, backend)
	}
	if err != nil && n.table.AwaitsStore(app, room) {
		n.reach("a room waits for its store", uint64(room))
	}
	return to, err
}

func (n *node) checkChoice(room wire.RoomID, to placement.Backend) {
	history := &n.w.rooms[room]
	if history.version != "" {
		n.reach("a room keeps its version", uint64(room))
		if to.Version != history.version {
			n.w.failf("versions: room %d requires version %s, and gets %s", room, history.version, to.Version)
		}
	}
	if to.Store == wrongStore {
		n.w.failf("stores: room %d gets a backend with another store", room)
	}
}

// noteVersions records what each room requires after a committed entry. A requirement lasts while the room has a row or a reminder.
func (w *world) noteVersions() {
	table := w.leader.table
	for id := range wire.RoomID(roomCount) {
		history := &w.rooms[id]
		row, hasRow := table.Lookup(app, id)
		_, hasReminder := table.Reminder(app, id)
		backend, _ := table.Backend(row.Backend)
		switch isPlaced := hasRow && !row.Free; {
		case isPlaced && row.VersionRequired:
			history.version = backend.Version
		case !hasRow && !hasReminder:
			history.version = ""
		case isPlaced && backend.Version != history.version: // the backend was chosen before the requirement was committed
			history.version = ""
		}
	}
}
