package owner

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file decides which rooms a legacy backend gets. Some backends keep their rooms only in memory, and crash on a frame for
// a room that they do not have.
//
// If a backend dies while loading rooms, the next backend loads those rooms one at a time. If it dies too, the node removes
// the room that was loading.
//
// Each crash also loses the rooms that were created since the last one. So the node counts the crashes of the whole app too.
// After the third, it treats the app as one with AppSettings.RoomsEndWithBackend: a backend gets only the rooms that it has.

const (
	// crashWindow is the time within which a frame for an unknown room counts as the cause of a crash.
	crashWindow = loadTimeout
	maxCrashes  = 3
	crashTTL    = 10 * time.Minute

	maxCrashedRooms = 100_000
	maxCrashedApps  = 10_000
)

// knownRooms records the rooms that the legacy backend of one tunnel has: it has created them, or sent a message for them.
type knownRooms struct {
	// inheritedUpTo is the index of the newest row that the backend had on another node, or before this node restarted.
	inheritedUpTo atomic.Uint64
	hasLoaded     atomic.Bool // the backend has sent a message for a room that was unknown

	mu          sync.Mutex
	rooms       map[wire.RoomID]struct{}
	pruneAt     int
	lastUnknown unknownFrame // zero if the backend has since loaded a room
}

// An unknownFrame is a frame for a room that is not among the known ones.
type unknownFrame struct {
	room wire.RoomID
	sent time.Time
}

func (k *knownRooms) has(id wire.RoomID) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, ok := k.rooms[id]
	return ok
}

// swapLastUnknown records a frame, and returns the previous one.
func (k *knownRooms) swapLastUnknown(f unknownFrame) unknownFrame {
	k.mu.Lock()
	defer k.mu.Unlock()
	f, k.lastUnknown = k.lastUnknown, f
	return f
}

// addKnownRoom records that the backend has a room. Each time the set has doubled, it drops the rooms that have left the table.
func (t *Tunnel) addKnownRoom(id wire.RoomID) {
	k := &t.known
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.rooms) >= k.pruneAt {
		kept := make(map[wire.RoomID]struct{}, len(k.rooms))
		for id := range k.rooms {
			if t.row(id).Backend == t.Backend {
				kept[id] = struct{}{}
			}
		}
		k.rooms, k.pruneAt = kept, 2*len(kept)+1024
	}
	k.rooms[id] = struct{}{}
}

// hasEnded reports whether a room must not reach the legacy backend, because the backend does not have it and cannot load it.
func (t *Tunnel) hasEnded(id wire.RoomID, epoch wire.Epoch) bool {
	if t.known.has(id) {
		return false
	}
	app, _ := t.env.Table.App(t.backend.App)
	return t.owner.crashes.rulesOut(t.key(id), t.known.hasLoaded.Load()) ||
		app.Settings.RoomsEndWithBackend && epoch.Index() > t.known.inheritedUpTo.Load()
}

// roomsEnd reports whether the app's rooms end with their backend, by its settings or after its crashes.
func (o *Owner) roomsEnd(id wire.AppID) bool {
	app, _ := o.env.Table.App(id)
	crashes, _ := o.crashes.apps.Get(id)
	return app.Settings.RoomsEndWithBackend || crashes >= maxCrashes
}

// crashLog counts the recent crashes of legacy backends that had just got a frame for an unknown room.
type crashLog struct {
	mu    sync.Mutex                    // makes a change of apps atomic
	apps  env.Expiring[wire.AppID, int] // crashes since a backend last loaded a room
	rooms env.Expiring[room.Key, roomCrashes]
}

type roomCrashes struct {
	count   int // backends that died while loading the room
	removed bool
}

func (c *crashLog) init(e *env.Env) {
	c.apps.Limit, c.rooms.Limit = maxCrashedApps, maxCrashedRooms
	c.apps.ShareBy(e, func(app wire.AppID) wire.AppID { return app })
	c.rooms.ShareBy(e, func(k room.Key) wire.AppID { return k.App })
}

func (c *crashLog) sweep() {
	c.apps.Sweep()
	c.rooms.Sweep()
}

// rulesOut reports whether an unknown room would probably crash the app's backend again. A backend that has loaded a room
// is judged only by the crashes of this room.
func (c *crashLog) rulesOut(key room.Key, hasLoaded bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	crashes, recent := c.apps.Get(key.App)
	of, _ := c.rooms.Get(key)
	return crashes >= maxCrashes && !hasLoaded || recent && of.removed
}

// add counts a crash, and returns the app's count.
func (c *crashLog) add(app wire.AppID) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	crashes := c.apps.Take(app) + 1
	c.apps.Add(app, crashes, crashTTL)
	return crashes
}

// noteLoaded records that the app's backends can load rooms.
func (c *crashLog) noteLoaded(app wire.AppID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if crashes, _ := c.apps.Get(app); crashes > 0 {
		c.apps.Take(app)
		c.apps.Add(app, 0, crashTTL)
	}
}

// forget lets the app's next backend try all rooms again.
func (c *crashLog) forget(app wire.AppID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.apps.Take(app)
}

// noteFrame is called before each frame for the room. It requires a tunnel.
func (h *Host) noteFrame() {
	if h.unknown {
		h.tunnel.known.swapLastUnknown(unknownFrame{h.room.ID, time.Now()})
	}
}

// markKnown is called at the backend's first message for a room that was unknown.
func (h *Host) markKnown() {
	h.unknown = false
	h.tunnel.known.swapLastUnknown(unknownFrame{})
	h.tunnel.addKnownRoom(h.room.ID)
	h.tunnel.known.hasLoaded.Store(true)
	h.owner.crashes.noteLoaded(h.room.App)
}

// recordCrash is called when a legacy backend has closed its tunnel. It counts the crash against the app, each room that the
// backend was taking over, and the room that it began to load last. It removes a room that had started loading and was also
// involved in an earlier crash.
func (t *Tunnel) recordCrash() {
	crashes, app := &t.owner.crashes, t.backend.App
	last := t.known.swapLastUnknown(unknownFrame{})
	if time.Since(last.sent) >= crashWindow {
		crashes.forget(app) // the end has another cause, such as the deployment of a fix
	} else if crashes.add(app) == maxCrashes {
		t.env.Log.Warn("backends keep dying on rooms that they do not have, so such rooms end for now; "+
			"if they keep rooms only in memory, run 'trunkline apps set APP --rooms-end-with-backend'", "app", app.String(), "for", crashTTL)
	}
	var fatal []*Host
	for _, h := range t.backend.allHosts() {
		h.room.Lock()
		if l := h.load; h.tunnel == t && l != nil && h.unknown && !l.finished && (l.takeover || h.room.ID == last.room) {
			count := crashes.rooms.Take(h.room.Key).count + 1
			removed := l.started && count > 1
			crashes.rooms.Add(h.room.Key, roomCrashes{count, removed}, crashTTL)
			if removed {
				fatal = append(fatal, h)
			}
		}
		h.room.Unlock()
	}
	// Remove the rooms in a second pass. Each removal lets another room start loading, and the first pass would wrongly
	// blame that room for the crash.
	for _, h := range fatal {
		t.env.Log.Warn("removing a room: several backends died while loading it", "app", h.room.App.String(), "room", h.room.ID.String())
		h.room.Update(h.removeRoom)
	}
}

// removeRoom closes the room's clients with wire.CodeRoomNotFound, and deletes its row. The backend learns nothing of it.
func (h *Host) removeRoom() {
	o, r, refusal := h.owner, h.room, room.Refusal(wire.CodeRoomNotFound)
	if h.ended.Load() || r.Frozen() {
		return
	}
	o.rooms.Deny(r.Key)
	for _, m := range h.members {
		m.Discard()
		m.Kick(refusal.Code, refusal.Reason)
	}
	o.freezeWhile(r, refusal, func(ctx context.Context) {
		if err := o.env.Placer.Release(ctx, r.App, r.ID, h.epoch); err != nil {
			o.env.LogFailedProposal("release", r.App, r.ID, err)
		}
	})
}
