package admin

import (
	"context"
	"net/http"
)

// ProfileRequest is the request body of PUT /v1/cluster/profile.
type ProfileRequest struct {
	Profile string `json:"profile"` // "one-region" or "multi-region"
}

// SetProfile changes the cluster's profile, and returns the status after the change. A change to "one-region" takes about 15 seconds.
func (c *Client) SetProfile(ctx context.Context, profile string) (s ClusterStatus, err error) {
	return s, c.do(ctx, http.MethodPut, "/v1/cluster/profile", nil, ProfileRequest{profile}, &s)
}
