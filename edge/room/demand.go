package room

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// RejectionMemory is how long Demand.Rejected stays set. It outlasts the polling interval of an autoscaler, which would miss most
// waits of a few seconds.
const RejectionMemory = 2 * time.Minute

// Demand counts what waits for a backend of one app. Nodes exchange it as JSON.
type Demand struct {
	Rooms    int  `json:"rooms,omitempty"`    // rooms that have clients and no backend
	Sessions int  `json:"sessions,omitempty"` // the sessions and joins of those rooms
	Creates  int  `json:"creates,omitempty"`
	Rejected bool `json:"rejected,omitempty"` // a wait has ended without a backend within RejectionMemory
}

// rejections remembers when each app last lost a client for lack of a backend.
type rejections struct {
	mu   sync.Mutex
	last map[wire.AppID]time.Time
}

// recent returns the apps with a rejection within RejectionMemory, and forgets the others.
func (r *rejections) recent() []wire.AppID {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.last, func(_ wire.AppID, at time.Time) bool { return time.Since(at) >= RejectionMemory })
	return slices.Collect(maps.Keys(r.last))
}

// NoteRejection records that a join, session or create of the app has waited for a backend in vain.
func (g *Registry) NoteRejection(app wire.AppID) {
	if _, known := g.env.Table.App(app); !known { // the table bounds the map
		return
	}
	r := &g.rejections
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = make(map[wire.AppID]time.Time)
	}
	r.last[app] = time.Now()
}

// Demand returns the demand of each app that has any on this node. The caller must not hold a room's lock.
func (g *Registry) Demand() map[wire.AppID]Demand {
	all := make(map[wire.AppID]Demand)
	for _, app := range g.rejections.recent() {
		all[app] = Demand{Rejected: true}
	}
	g.mu.Lock()
	apps := slices.Collect(maps.Keys(g.waiting))
	g.mu.Unlock()
	for _, app := range apps {
		d := all[app]
		for _, s := range g.Subscribers(app) {
			if r, isRoom := s.(*Room); !isRoom {
				d.Creates++
			} else if n, waits := r.playersWithoutBackend(); waits {
				d.Rooms++
				d.Sessions += n
			}
		}
		if d != (Demand{}) {
			all[app] = d
		}
	}
	return all
}

// playersWithoutBackend locks the room. waits is also true if only requests wait. A placed room counts as load of its backend,
// even while that backend is unreachable.
func (r *Room) playersWithoutBackend() (n int, waits bool) {
	r.Lock()
	defer r.Unlock()
	if r.registry.Row(r.Key).Placed() {
		return 0, false
	}
	for _, s := range r.joining {
		if !s.Info.Kind.IsRequest() {
			n++
		}
	}
	return n + len(r.sessions), r.HasClients()
}
