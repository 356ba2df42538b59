package rollout

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/trunkline-edge/trunkline/admin"
)

var errSuperseded = errors.New("another rollout of this app has taken over")

// roleChange lists the backends that get each role, as in admin.RolesRequest.
type roleChange struct{ open, standby, drained []admin.Backend }

// roles changes which backends receive rooms, for as long as no later rollout has superseded this one. It is safe for concurrent use once
// takeOver has returned.
type roles struct {
	cluster *cluster
	token   uint64
	// usesDrains is set for a cluster that is too old for standby. Its drains have no last resort and no fencing.
	usesDrains bool
}

// takeOver supersedes any other rollout of the app, and makes the first change.
func takeOver(ctx context.Context, c *cluster, change roleChange, progress func(string)) (*roles, error) {
	r := &roles{cluster: c, token: rand.Uint64() | 1}
	err := r.send(ctx, change, true)
	if failure, ok := errors.AsType[*admin.Failure](err); isNotFound(err) || ok && failure.Code == admin.NotYet.Name {
		progress("warning: the cluster's feature level is too low for standby backends, so do not kill this rollout or start another")
		r.usesDrains = true
		err = r.set(ctx, change)
	}
	return r, err
}

// set makes a change, or returns errSuperseded. An empty change only checks for the latter.
func (r *roles) set(ctx context.Context, change roleChange) error {
	if !r.usesDrains {
		return r.send(ctx, change, false)
	}
	// Open backends first, so that some backend takes new rooms at all times.
	if err := r.cluster.setDraining(ctx, change.open, false); err != nil {
		return err
	}
	return r.cluster.setDraining(ctx, slices.Concat(change.standby, change.drained), true)
}

func (r *roles) send(ctx context.Context, change roleChange, takesOver bool) error {
	req := admin.RolesRequest{
		Rollout: r.token, TakeOver: takesOver, Open: idsOf(change.open), Standby: idsOf(change.standby), Drained: idsOf(change.drained),
	}
	result, err := retryToCompletion(ctx, func(ctx context.Context) (admin.RolesResult, error) {
		return r.cluster.api.SetRoles(ctx, r.cluster.app, req)
	})
	if result.Superseded {
		return errSuperseded
	}
	return err
}

func idsOf(backends []admin.Backend) (ids []uint64) {
	for _, b := range backends {
		ids = append(ids, b.ID)
	}
	return ids
}

func onlyOpen(backends []admin.Backend) []admin.Backend {
	return slices.DeleteFunc(slices.Clone(backends), func(b admin.Backend) bool { return b.Draining })
}
