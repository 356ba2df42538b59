package room

import (
	"cmp"

	"github.com/trunkline-edge/trunkline/placement"
)

// placeRequest describes the room and those who wait for it on this node.
func (r *Room) placeRequest() placement.PlaceRequest {
	q := placement.PlaceRequest{App: r.App, Room: r.ID, Region: r.env.Config.Region, Version: r.versionToPlace(), KeepRemoved: true}
	if len(r.sessions) > 0 {
		q.Asker = placement.ReturningPlayer
	}
	for _, n := range r.joining {
		q.Home = cmp.Or(q.Home, n.home)
		q.Asker = max(q.Asker, askerOf(n.caller))
	}
	return q
}

func askerOf(c *caller) placement.Asker {
	switch {
	case c.Info.Kind.IsRequest():
		return placement.NoPlayer
	case c.Info.Resumed:
		return placement.ReturningPlayer
	}
	return placement.NewPlayer
}
