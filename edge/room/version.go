package room

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/sleep"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const reasonVersionsDisabled = "Backend versions need feature level 2; upgrade all nodes, and see 'trunkline status'"

// checkVersion returns a refusal if the client requires another version than the backend in row has.
func (s *Session) checkVersion(row Row) *client.Refusal {
	if s.backendVersion == "" || s.backendVersion == row.Version {
		return nil
	}
	reason := fmt.Sprintf("The room's backend has version %q, not %q; update the client or join another room", row.Version, s.backendVersion)
	if row.Version == "" {
		reason = fmt.Sprintf("The room's backend has no version; restart the backend with version %q", s.backendVersion)
	}
	return &client.Refusal{Code: wire.CodeBackendVersion, Reason: reason}
}

// noBackendRefusal explains why the session has waited in vain for a backend. It does not require the room's lock.
func (s *Session) noBackendRefusal() *client.Refusal {
	if !s.room.env.Lease.Held() {
		return refusalNoLease
	}
	refusal, registry := Refusal(wire.CodeNoBackend), s.room.registry
	switch reserved := registry.reservedVersion(registry.Row(s.room.Key)); {
	case reserved != "" && reserved != s.backendVersion:
		refusal.Reason = fmt.Sprintf("The room is waiting for a backend with version %q; try again later", reserved)
	case s.backendVersion != "":
		refusal.Reason = fmt.Sprintf("No backend with version %q is reachable; start such a backend or update the client", s.backendVersion)
	}
	return refusal
}

// versionToPlace returns the version that the room's next backend must have, or "" for any version.
func (r *Room) versionToPlace(row Row) string {
	requiresVersion := func(s *Session) bool { return s.backendVersion != "" }
	if i := slices.IndexFunc(r.sessions, requiresVersion); i >= 0 {
		return r.sessions[i].backendVersion
	}
	if reserved := r.registry.reservedVersion(row); reserved != "" || !slices.ContainsFunc(r.joining, requiresVersion) {
		return reserved
	}

	// A join that requires a version without backends must not block the room's other clients.
	available := make(map[string]bool)
	for _, c := range r.env.Table.Candidates(r.App, nil) {
		available[c.Version] = available[c.Version] || !c.Draining
	}
	anyVersionServes := len(r.sessions) > 0
	for _, s := range r.joining {
		switch {
		case !requiresVersion(s):
			anyVersionServes = true
		case available[s.backendVersion]:
			return s.backendVersion
		}
	}
	if anyVersionServes {
		return ""
	}
	return r.joining[0].backendVersion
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
			if !sleep.For(ctx, maxBackoff) || r.registry.Find(r.Key) != r {
				return
			}
		}
	})
}

// reservedVersion returns the version for which clients of any node may still be waiting, or "". The reservation ends after
// Config.Hold, because no session waits longer.
func (g *Registry) reservedVersion(row Row) string {
	if row.Free && row.VersionRequired && time.Since(g.NoteBackendGone(row.Backend)) < g.env.Config.Hold {
		return row.Version
	}
	return ""
}

// NoteBackendGone records that a backend is gone. It returns the time of the first such call for the backend.
func (g *Registry) NoteBackendGone(id wire.BackendID) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.goneSince[id].IsZero() {
		g.goneSince[id] = time.Now()
	}
	return g.goneSince[id]
}

func (g *Registry) forgetRemovedBackends() {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.goneSince, func(id wire.BackendID, _ time.Time) bool {
		_, inTable := g.env.Table.Backend(id)
		return !inTable
	})
}
