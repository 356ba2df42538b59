package env

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// versionMemory is how long an app still counts as using versions after its last versioned backend has gone. In a first rollout, the
// requests for the new version must not reach the old backends while the new ones restart.
const versionMemory = time.Hour

// VersionUse remembers which apps have had a backend with a version within versionMemory. It is safe for concurrent use.
type VersionUse struct {
	table *placement.Table

	mu       sync.Mutex
	lastSeen map[wire.AppID]time.Time // the last Sweep at which each app had a backend with a version
}

// Applies reports whether versions matter for a room: its app has recently had a versioned backend, or its last backend had a version.
func (v *VersionUse) Applies(app wire.AppID, room wire.RoomID) bool {
	v.mu.Lock()
	_, seen := v.lastSeen[app]
	v.mu.Unlock()
	return seen || v.table.Needs(app, room).Version != "" || slices.ContainsFunc(v.table.Backends(app), hasVersion)
}

// Sweep stores the current time for each app that has a backend with a version. It removes the apps that have had none for versionMemory,
// and those that have left the table.
func (v *VersionUse) Sweep() {
	backends := v.table.AllBackends()
	now := time.Now()

	v.mu.Lock()
	defer v.mu.Unlock()
	for _, b := range backends {
		if hasVersion(b) {
			v.lastSeen[b.App] = now
		}
	}

	maps.DeleteFunc(v.lastSeen, func(app wire.AppID, seen time.Time) bool {
		_, exists := v.table.App(app)
		return !exists || now.Sub(seen) > versionMemory
	})
}

func hasVersion(b placement.Backend) bool { return b.Version != "" }
