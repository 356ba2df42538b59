package placement

import (
	"cmp"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// LastStoredRooms returns up to n of the rooms in an app's store. Rooms with a confirmed row come first, with their epoch. Rooms that have
// only a memo follow with epoch 0, since the table does not know their epochs. Within each group, the latest rooms come first. It scans the
// whole table.
func (t *Table) LastStoredRooms(app wire.AppID, n int) []wire.Held {
	entry, _ := t.App(app)
	hasStore := map[wire.BackendID]bool{}
	for _, b := range slices.Concat(t.Backends(app), t.GoneBackends()) {
		hasStore[b.ID] = b.App == app && b.Store == entry.Store
	}

	var rooms []wire.Held
	hasRow := map[wire.RoomID]bool{}
	for r := range t.All() {
		if hasStore[r.Backend] && !r.Tentative && !r.Pending {
			rooms = append(rooms, wire.Held{Room: r.Room, Epoch: r.Epoch})
			hasRow[r.Room] = true
		}
	}
	slices.SortFunc(rooms, func(a, b wire.Held) int { return cmp.Compare(b.Epoch, a.Epoch) })

	for _, room := range t.releasedRooms(app) {
		if !hasRow[room] {
			rooms = append(rooms, wire.Held{Room: room})
		}
	}
	return rooms[:min(n, len(rooms))]
}

// releasedRooms returns the rooms whose memo names the app's store, the latest first.
func (t *Table) releasedRooms(app wire.AppID) (rooms []wire.RoomID) {
	c, done := t.readLock()
	defer done()
	e := c.appIndex.find(app)
	if e == nil {
		return nil
	}

	for room, m := range e.memos {
		if m.store == e.store {
			rooms = append(rooms, room)
		}
	}
	slices.SortFunc(rooms, func(a, b wire.RoomID) int { return cmp.Compare(e.memos[b].index, e.memos[a].index) })
	return rooms
}
