package moves

import (
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/failback"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// A backend gets rooms back once it has been healthy for firstTrial. Each setback doubles that time for its region.
	firstTrial = 5 * time.Second
	maxTrial   = 5 * time.Minute
	// A backend that fails within provenAfter of getting a room back is a setback.
	provenAfter = time.Minute
	// firstReturns is how many rooms go to a region before it has loaded one.
	firstReturns = 8
)

// appRegion is a region as the home of one app's rooms.
type appRegion struct {
	app    wire.AppID
	region string
}

// backendTunnel names one tunnel of a backend, so a backend that reconnects begins its trial anew.
type backendTunnel struct {
	id  wire.BackendID
	gen wire.Gen
}

// regionTrial decides how far a homecoming trusts one app's backends in one region. The homecoming's lock guards it.
type regionTrial struct {
	log      *slog.Logger // names the app and the region
	neededAt time.Time    // when a room of this home was last away

	wait         failback.Wait                        // how long a backend must be healthy; it never falls
	healthySince failback.HealthySince[backendTunnel] // the backends of the last observe; empty after a setback
	steady       []wire.BackendID                     // the healthy backends that have passed their trial
	lastArrival  map[wire.BackendID]time.Time         // when each backend last loaded a room, until provenAfter later

	window int // how many rooms may be on their way, from 1 to maxReturns
	moving int // how many rooms are on their way; may exceed a window that has shrunk
}

func newRegionTrial(log *slog.Logger) *regionTrial {
	return &regionTrial{
		log:         log,
		wait:        failback.Wait{First: firstTrial, Max: maxTrial},
		window:      firstReturns,
		lastArrival: map[wire.BackendID]time.Time{},
	}
}

func (r *regionTrial) takesRoom() bool { return len(r.steady) > 0 && r.moving < r.window }

func (r *regionTrial) isForgotten() bool {
	return r.moving == 0 && time.Since(r.neededAt) > provenAfter
}

// observe updates the trial with the backends that are healthy now.
func (r *regionTrial) observe(healthy []backendTunnel) {
	maps.DeleteFunc(r.lastArrival, func(_ wire.BackendID, at time.Time) bool { return time.Since(at) > provenAfter })
	for id := range r.lastArrival {
		if !slices.ContainsFunc(healthy, func(a backendTunnel) bool { return a.id == id }) {
			r.setBack("a backend has ended or failed soon after rooms returned to it")
		}
	}

	now := time.Now()
	r.healthySince.Observe(healthy, now)
	r.steady = nil
	for _, a := range healthy {
		if r.healthySince.IsSteady(a, &r.wait, now) {
			r.steady = append(r.steady, a.id)
		}
	}
}

// noteArrival widens or narrows the window after a backend has tried to load a returned room. A failure may be the room's own fault, so
// the region gets a setback only if successful loads do not make up for the failures.
func (r *regionTrial) noteArrival(to wire.BackendID, loadErr error) {
	if loadErr == nil {
		r.lastArrival[to] = time.Now()
		r.window = min(r.window+quickGain, maxReturns)
		return
	}

	if len(r.steady) == 0 { // the room was on its way before the last setback
		return
	}
	r.window--
	if r.window == 0 {
		r.setBack("the backends fail to load the rooms")
	}
}

// setBack begins a longer trial for all backends.
func (r *regionTrial) setBack(reason string) {
	r.wait.SetBack()
	r.window = firstReturns
	r.healthySince = nil
	r.steady = nil
	clear(r.lastArrival)
	r.log.Warn("rooms wait longer before they return to their home", "wait", r.wait.Length(), "reason", reason)
}
