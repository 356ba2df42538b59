package hostroute

import (
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// App holds the rules that an app's routes impose on its clients at every entrance. The zero value describes an app without routes.
type App struct {
	// Exclusive closes the node's URL paths /room/ and /agent/ to the app's clients.
	Exclusive bool
	// NeedsRoomTokens is set if any of the app's routes accepts only tokens for one room. The node's own entrances then refuse tokens for
	// all rooms too, but the app's other routes do not. See [Route.NeedsRoomTokens].
	NeedsRoomTokens bool
	// RoomRules has the app's ID, followed by the rules of all its routes, one on each line. It is the wire.JoinBody.RoomRules of a client
	// whose token is for one room, and must not be modified.
	RoomRules []byte
	// HasTooManyRules is set if the rules exceed wire.MaxRoomRules. An agent then refuses every client whose token is for one room.
	HasTooManyRules bool

	routes []*Route
}

// With returns a new App that combines the rules of the app's routes with those of one more route.
func (a App) With(route *Route) App { return AppOf(append(slices.Clone(a.routes), route)) }

// AppOf combines the routes of one app into an App. It is exclusive, or needs room tokens, if any route is or does. Its RoomRules list the
// rules of all routes, because they all lead to the same servers, so each rule counts on every host. If the rules exceed wire.MaxRoomRules,
// AppOf omits them and sets HasTooManyRules.
func AppOf(routes []*Route) App {
	a := App{routes: routes}
	var rules []string
	for _, r := range routes {
		a.Exclusive = a.Exclusive || r.Exclusive
		a.NeedsRoomTokens = a.NeedsRoomTokens || r.NeedsRoomTokens()
		rules = append(rules, r.texts...)
	}
	if len(rules) == 0 {
		return a
	}

	slices.Sort(rules)
	lines := strings.Join(slices.Compact(rules), "\n")
	app := routes[0].App
	if len(app)+len(lines) > wire.MaxRoomRules {
		a.HasTooManyRules = true
		lines = ""
	}
	a.RoomRules = append(app[:], lines...)
	return a
}
