package admin

import (
	"context"
	"net/http"
	"time"
)

// HealthList is the response to GET /v1/problems. It has the health of one app or of all apps, sorted by ID.
type HealthList struct {
	Apps []AppHealth `json:"apps"`
}

// AppHealth is the cluster's judgment of one app. The app's public health URL responds with 200 exactly if Playable is set.
type AppHealth struct {
	App      string    `json:"appId"`
	Name     string    `json:"name,omitempty"`
	Playable bool      `json:"playable"` // whether no problem stops play
	Problems []Problem `json:"problems"` // those that stop play first, and causes before symptoms; never null
}

// Problem is something that is wrong with an app now. An app has at most one for each code.
type Problem struct {
	Code      ProblemCode `json:"code"`
	StopsPlay bool        `json:"stopsPlay"`
	Message   string      `json:"message"` // complete sentences, which may quote names that backends have chosen
	// Next is the trunkline command to run next, and NextInProject the npm command for a game that 'npm run deploy' has deployed.
	Next          string        `json:"next"`
	NextInProject string        `json:"nextInProject"`
	Since         time.Time     `json:"since,omitzero"`  // zero if unknown
	Rooms         []ProblemRoom `json:"rooms,omitempty"` // up to MaxProblemRooms examples
}

// MaxProblemRooms is the most rooms that a [Problem] names.
const MaxProblemRooms = 5

// ProblemRoom names a room that has a [Problem].
type ProblemRoom struct {
	Room string `json:"room"`
	Name string `json:"name,omitempty"` // a player may have chosen it
}

// ProblemCode is the stable name of a kind of [Problem]. Later releases may add codes.
type ProblemCode string

// These are the values of Problem.Code.
const (
	ProblemWrongStore       ProblemCode = "wrong-store"       // backends get no room, because they lack the app's store
	ProblemStoreFailing     ProblemCode = "store-failing"     // backends cannot commit
	ProblemBackendsCrashing ProblemCode = "backends-crashing" // backends keep crashing or hanging
	ProblemNoBackend        ProblemCode = "no-backend"        // no backend takes rooms
	ProblemRoomsQuarantined ProblemCode = "rooms-quarantined" // the nodes refuse rooms that have crashed or blocked backends
	ProblemRoomsFailing     ProblemCode = "rooms-failing"     // rooms cannot load or commit, or a function keeps throwing
	ProblemRoomsHung        ProblemCode = "rooms-hung"        // rooms wait for a function that has not returned
	ProblemJoinsRejected    ProblemCode = "joins-rejected"    // players with valid tokens are turned away, and not by the game
)

// Problems returns the health of an app, or of all apps if app is empty. It can take 10 s if no backend responds.
func (c *Client) Problems(ctx context.Context, app string) ([]AppHealth, error) {
	var list HealthList
	err := c.do(ctx, http.MethodGet, "/v1/problems", appFilter(app), nil, &list)
	return list.Apps, err
}
