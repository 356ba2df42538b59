package room

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const reasonVersionsDisabled = "Backend versions need feature level 2; " + placement.LevelAdvice

// ReasonOtherStore explains why a room waits although its app has backends.
const ReasonOtherStore = "No backend has the room's store; correct the backends' store, or run 'trunkline apps adopt-store'"

// checkVersion returns a refusal if the client requires another version than the backend in row has.
func (c *caller) checkVersion(row Row) *client.Refusal {
	required := c.requiredVersion()
	if required == "" || required == row.Version {
		return nil
	}
	reason := fmt.Sprintf("The room's backend has version %q, not %q; update the client or join another room", row.Version, required)
	if row.Version == "" {
		reason = fmt.Sprintf("The room's backend has no version; restart the backend with version %q", required)
	}
	return &client.Refusal{Code: wire.CodeBackendVersion, Reason: reason}
}

// noBackendRefusal explains why c has waited in vain for a backend. It does not require the room's lock.
func (c *caller) noBackendRefusal() *client.Refusal {
	if !c.room.env.Lease.Held() {
		return refusalNoLease
	}
	refusal, r := Refusal(wire.CodeNoBackend), c.room
	required := c.requiredVersion()
	switch kept := r.registry.Versions.Kept(r.Key); {
	case r.env.Table.AwaitsStore(r.App, r.ID):
		refusal.Reason = ReasonOtherStore
	case kept.Version != "" && kept.Version != required && (kept.ForPlayers || required == ""):
		refusal.Reason = kept.Reason()
	case required != "":
		refusal.Reason = fmt.Sprintf("No backend with version %q is reachable; start such a backend or update the client", required)
	}
	return refusal
}

// versionToPlace returns the version that the room's next backend must have, or "" for any version.
func (r *Room) versionToPlace() string {
	requiresVersion := func(c *caller) bool { return c.requiredVersion() != "" }
	for _, s := range r.sessions {
		if requiresVersion(&s.caller) {
			return s.requiredVersion()
		}
	}
	var newcomers []*caller
	for _, q := range r.requests {
		newcomers = append(newcomers, &q.caller)
	}
	for _, c := range r.joining {
		newcomers = append(newcomers, c.caller)
	}
	kept := r.registry.Versions.Kept(r.Key)
	if kept.ForPlayers || !slices.ContainsFunc(newcomers, requiresVersion) {
		return kept.Version
	}

	// A join that requires a version without backends must not block the room's other clients.
	othersWait := len(r.sessions) > 0
	for _, s := range newcomers {
		switch {
		case !requiresVersion(s):
			othersWait = true
		case r.env.Table.HasVersion(r.App, s.requiredVersion()):
			return s.requiredVersion()
		}
	}
	if othersWait {
		return kept.Version
	}
	return newcomers[0].requiredVersion()
}

// recordRequiredVersion sets Row.VersionRequired in the background, so that other nodes keep the room's version in a failover.
func (r *Room) recordRequiredVersion() {
	epoch := r.row.Epoch
	if r.row.VersionRequired || r.versionRecordedFor == epoch {
		return
	}
	r.versionRecordedFor = epoch
	r.env.Go(func(ctx context.Context) {
		for {
			err := r.env.Placer.RequireVersion(ctx, r.App, r.ID, epoch)
			if err == nil || errors.Is(err, placement.ErrStale) {
				return
			}
			r.env.LogFailedProposal("require version", r.App, r.ID, err)
			if !chans.Sleep(ctx, maxBackoff) || r.registry.Find(r.Key) != r {
				return
			}
		}
	})
}
