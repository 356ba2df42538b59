package server

import (
	"context"
	"net/http"
	"slices"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/placement"
)

// profileNames has the values of --profile.
var profileNames = []string{placement.OneRegion: "one-region", placement.MultiRegion: "multi-region"}

func (n *node) setProfile(r *http.Request) (any, error) {
	var req admin.ProfileRequest
	if err := admin.Decode(r, &req); err != nil {
		return nil, err
	}
	profile := slices.Index(profileNames, req.Profile)
	if profile < 0 {
		return nil, admin.BadRequest.Errorf("invalid profile %.64q; use one-region or multi-region", req.Profile)
	}
	ctx, cancel := context.WithTimeout(r.Context(), membershipTimeout)
	defer cancel()
	if err := cluster.ProfileOf(n.cluster).Set(ctx, uint8(profile)); err != nil {
		return nil, apiError(err)
	}
	return n.clusterStatus(r)
}

// warnOfIgnoredProfile compares --profile with the cluster's. An empty Config.Profile means that the flag is not set.
func (n *node) warnOfIgnoredProfile() {
	if flag, chosen := n.cfg.Profile, profileNames[cluster.ProfileOf(n.cluster).Chosen()]; flag != "" && flag != chosen {
		n.log.Warn("--profile " + flag + " has no effect, because the cluster has the profile " + chosen +
			"; run 'trunkline profile set " + flag + "', or remove the flag")
	}
}
