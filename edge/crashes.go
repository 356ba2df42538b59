package edge

import (
	"time"

	"github.com/trunkline-edge/trunkline/internal/crashes"
	"github.com/trunkline-edge/trunkline/wire"
)

// CrashCase returns what this node knows of a room's part in the crashes of backends.
func (r *Router) CrashCase(app wire.AppID, id wire.RoomID) crashes.Case {
	return r.rooms.Crashes.Lookup(app, id, time.Now())
}

// CrashingRooms returns the records of the rooms that have recently crashed backends, by app.
func (r *Router) CrashingRooms() map[wire.AppID][]crashes.Record {
	return r.rooms.Crashes.Guilty(time.Now())
}
