package room

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// sweepInterval is how often the router calls Registry.Sweep.
const sweepInterval = time.Second

// KeptVersion is the version that a room without a backend waits for. The zero value means any version.
type KeptVersion struct {
	Version string
	// ForPlayers means that clients of some node may be waiting for the room, so no newcomer may require another version.
	ForPlayers bool
	// Lapses is when the room stops waiting. It is zero while a backend with the version takes rooms.
	Lapses time.Time
}

// Reason explains the wait to a client or an operator.
func (k KeptVersion) Reason() string {
	return fmt.Sprintf("The room is waiting for a backend with version %q; try again later", k.Version)
}

// Versions decides for how long the version that a room has required still applies. The table has no clock, so each node
// counts from when it saw a backend leave. It is safe for concurrent use.
type Versions struct {
	env     *env.Env
	started time.Time

	mu        sync.Mutex
	goneSince map[wire.BackendID]time.Time // backends that are gone but still have rows
	seenUntil map[appVersion]time.Time     // versions that have had a backend within Config.Hold
}

type appVersion struct {
	app     wire.AppID
	version string
}

func (v *Versions) init(e *env.Env) {
	v.env, v.started = e, time.Now()
	v.goneSince = make(map[wire.BackendID]time.Time)
	v.seenUntil = make(map[appVersion]time.Time)
}

// Kept returns the version that the next backend of a room must have, unless a newcomer requires another.
func (v *Versions) Kept(key Key) KeptVersion {
	table, hold := v.env.Table, v.env.Config.Hold
	row, hasRow := table.Lookup(key.App, key.ID)
	needs := table.Needs(key.App, key.ID)
	if !needs.Required || hasRow && !row.Free {
		return KeptVersion{}
	}
	playersLeave := time.UnixMilli(needs.ReservedUntil) // no session waits longer than Config.Hold
	if hasRow {
		playersLeave = v.NoteBackendGone(row.Backend).Add(hold)
	}
	kept := KeptVersion{Version: needs.Version, ForPlayers: time.Now().Before(playersLeave)}
	if table.HasVersion(key.App, needs.Version) {
		return kept
	}
	kept.Lapses = v.missingSince(appVersion{key.App, needs.Version}).Add(hold)
	if kept.ForPlayers && playersLeave.After(kept.Lapses) {
		kept.Lapses = playersLeave
	}
	if !time.Now().Before(kept.Lapses) {
		return KeptVersion{}
	}
	return kept
}

// NoteBackendGone records that a backend is gone. It returns the time of the first such call for the backend.
func (v *Versions) NoteBackendGone(id wire.BackendID) time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.goneSince[id].IsZero() {
		v.goneSince[id] = time.Now()
	}
	return v.goneSince[id]
}

// missingSince returns since when a version has had no backend. This node knows nothing of the time before its start.
func (v *Versions) missingSince(version appVersion) time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	if until, ok := v.seenUntil[version]; ok {
		return until
	}
	return v.started
}

// NoteBackend records that a backend's version is available until the next sweep.
func (v *Versions) NoteBackend(b placement.Backend) {
	if b.Version == "" || b.Gone || b.Draining {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.seenUntil[appVersion{b.App, b.Version}] = time.Now().Add(sweepInterval)
}

func (v *Versions) sweep() {
	for _, b := range v.env.Table.AllBackends() {
		v.NoteBackend(b)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.seenUntil, func(_ appVersion, until time.Time) bool { return time.Since(until) >= v.env.Config.Hold })
	maps.DeleteFunc(v.goneSince, func(id wire.BackendID, _ time.Time) bool {
		_, inTable := v.env.Table.Backend(id)
		return !inTable
	})
}
