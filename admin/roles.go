package admin

import (
	"context"
	"net/http"
)

// RolesRequest is the body of POST /v1/roles, with which a rollout changes atomically which of an app's backends receive rooms. The lists
// have backend IDs, and may include backends that have exited.
type RolesRequest struct {
	// Rollout is a nonzero number that the caller chooses. With TakeOver, this rollout supersedes any other of the app. Without it, the
	// request changes nothing if the rollout has been superseded.
	Rollout  uint64 `json:"rollout"`
	TakeOver bool   `json:"takeOver,omitempty"`

	Open    []uint64 `json:"open,omitempty"`    // receive any room
	Standby []uint64 `json:"standby,omitempty"` // receive only rooms that no open backend can serve
	Drained []uint64 `json:"drained,omitempty"` // receive no room
}

// RolesResult is the response to a RolesRequest.
type RolesResult struct {
	Superseded bool `json:"superseded"` // another rollout has taken over, and nothing has changed
}

// SetRoles changes which of an app's backends receive rooms. A request without backends only checks whether the rollout is still current.
func (c *Client) SetRoles(ctx context.Context, app string, req RolesRequest) (result RolesResult, err error) {
	return result, c.do(ctx, http.MethodPost, "/v1/roles", appFilter(app), req, &result)
}

// PreparedBackends is the body and the response of PUT /v1/prepared. It lists the names of the backends that receive no room until their
// rollout begins, and that keep their role through restarts. A name is removed once a rollout or a canceled drain opens its backend.
type PreparedBackends struct {
	Names   []string `json:"names"`
	Standby bool     `json:"standby,omitempty"` // they are on standby instead, as after a rollout that was not undone
}

// PrepareBackends replaces the names of an app's prepared backends, and puts the open backends with those names on standby.
// app may be empty if the cluster has only one.
func (c *Client) PrepareBackends(ctx context.Context, app string, req PreparedBackends) error {
	return c.do(ctx, http.MethodPut, "/v1/prepared", appFilter(app), req, new(PreparedBackends))
}
