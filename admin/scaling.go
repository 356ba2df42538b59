package admin

import (
	"context"
	"net/http"
)

// Scaling is the response of GET /v1/apps/{app}/scaling. It tells an autoscaler how many backends the app needs in the whole cluster,
// and has the load, the capacity and the waiting clients behind that number.
type Scaling struct {
	App string `json:"appId"`
	// WantedBackends is Load rounded up. It is at least 1 while RecentlyRejected is set.
	WantedBackends int `json:"wantedBackends"`
	// Load is the app's work, including waiting work, measured in backends of average capacity.
	Load float64 `json:"load"`
	// Backends is the number of live backends that take new rooms, and Capacity is the sum of their capacities. A backend that declares
	// no capacity counts as 1,000.
	Backends int `json:"backends"`
	Capacity int `json:"capacity"`
	Rooms    int `json:"rooms"` // on all live backends, including draining ones

	WaitingSessions int `json:"waitingSessions"` // in rooms without a backend
	WaitingCreates  int `json:"waitingCreates"`
	// RecentlyRejected means that a session or create has waited for a backend in vain within the last two minutes.
	RecentlyRejected bool `json:"recentlyRejected"`
	// Partial means that only the waiting clients of the responding node are counted, because it could not ask the leader.
	Partial bool `json:"partial"`
}

// Scaling returns an app's signal for autoscalers: how many backends it needs, with its load, capacity and waiting clients.
func (c *Client) Scaling(ctx context.Context, app string) (s Scaling, err error) {
	return s, c.do(ctx, http.MethodGet, appPath(app)+"/scaling", nil, nil, &s)
}
