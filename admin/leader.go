package admin

import (
	"context"
	"net/http"
)

// Region has the measured round trips from one of a cluster's regions to the others, and how long a new room would wait if the leader
// were there.
type Region struct {
	Name            string           `json:"name"`
	RoundTripMillis map[string]int64 `json:"roundTripMillis"` // by the name of the other region; omits unmeasured regions
	// NewRoomMillis is how long a new room would wait if the Raft leader were in this region: one round trip to the leader, averaged over
	// the regions, and one to its quorum. It is -1 if unknown.
	NewRoomMillis int64 `json:"newRoomMillis"`
}

// ProfileMisfit names two nodes that are too far apart for the cluster's profile, with their round trip and the profile that fits.
type ProfileMisfit struct {
	From            string `json:"from"`
	To              string `json:"to"`
	RoundTripMillis int64  `json:"roundTripMillis"`
	Needs           string `json:"needs"` // the profile that fits
}

// LeaderRegionRequest is the request body of PUT /v1/cluster/leader-region. It names the region that should have the Raft leader.
type LeaderRegionRequest struct {
	Region string `json:"region"`
}

// PreferLeaderRegion sets the region that should have the Raft leader. It returns the cluster's status without waiting for the move.
func (c *Client) PreferLeaderRegion(ctx context.Context, region string) (s ClusterStatus, err error) {
	return s, c.do(ctx, http.MethodPut, "/v1/cluster/leader-region", nil, LeaderRegionRequest{region}, &s)
}

// ClearLeaderRegion removes the preferred region for the Raft leader, and returns the cluster's status. The leader stays where it is.
func (c *Client) ClearLeaderRegion(ctx context.Context) (s ClusterStatus, err error) {
	return s, c.do(ctx, http.MethodDelete, "/v1/cluster/leader-region", nil, nil, &s)
}
