package admin

import (
	"context"
	"net/http"
)

// DevNetwork holds the lag, jitter and packet loss that 'trunkline dev' simulates for all clients. It is the body of GET and POST
// /v1/dev/network. The zero value is a perfect network, and a field that a POST omits becomes 0.
type DevNetwork struct {
	LagMillis    float64 `json:"lagMillis"`    // added to each round trip
	JitterMillis float64 `json:"jitterMillis"` // the most that is added to a round trip at random
	LossPercent  float64 `json:"lossPercent"`  // of each direction, from 0 to 100
}

// DevNetwork returns the lag, jitter and packet loss that a node of 'trunkline dev' simulates for its clients.
func (c *Client) DevNetwork(ctx context.Context) (n DevNetwork, err error) {
	return n, c.do(ctx, http.MethodGet, "/v1/dev/network", nil, nil, &n)
}

// SetDevNetwork sets the lag, jitter and packet loss that a node of 'trunkline dev' simulates, also for the connected clients.
func (c *Client) SetDevNetwork(ctx context.Context, n DevNetwork) error {
	return c.do(ctx, http.MethodPost, "/v1/dev/network", nil, n, nil)
}
