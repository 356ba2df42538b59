package edge

import "github.com/trunkline-edge/trunkline/wire"

// UsesVersions reports whether the query parameter backendVersion counts in a request to a room.
func (r *Router) UsesVersions(app wire.AppID, room wire.RoomID) bool {
	return r.env.VersionUse.Applies(app, room)
}
