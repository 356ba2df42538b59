package room

import "time"

// lingerTime is how long a room keeps its path and its hosted room after a request has begun, so that the next request finds them.
const lingerTime = time.Second

// Linger keeps the room, its path and its hosted room for lingerTime, or until the next Sweep after that.
func (r *Room) Linger() {
	if !r.lingers {
		r.lingers = true
		r.registry.lingering.Store(r, time.Now())
	}
}

// Lingers reports whether a request has used the room recently.
func (r *Room) Lingers() bool { return r.lingers }

// pathLingers reports whether a path without clients stays open. A peer does not report that such a path is stale.
func (r *Room) pathLingers(row Row) bool {
	return r.lingers && row.Assigns(r.row.Backend, r.row.Epoch) && row.Node == r.row.Node
}

func (g *Registry) endLingering() {
	for key, since := range g.lingering.Range {
		if r := key.(*Room); time.Since(since.(time.Time)) >= lingerTime {
			g.lingering.Delete(r)
			r.Update(func() { r.lingers = false })
		}
	}
}
