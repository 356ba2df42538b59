package edge

import (
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// Demand counts what waits for a backend of one app.
type Demand = room.Demand

// Demand returns the demand of each app that has any on this node.
func (r *Router) Demand() map[wire.AppID]Demand { return r.rooms.Demand() }
