package moves

import (
	"log/slog"
	"maps"
	"slices"
	"time"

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

type appRegion struct {
	app    wire.AppID
	region string
}

// attachment changes when a backend gets a new tunnel.
type attachment struct {
	id  wire.BackendID
	gen wire.Gen
}

// homeRegion decides how far a homecoming trusts one app's backends in one region.
type homeRegion struct {
	log      *slog.Logger
	neededAt time.Time // when the region last had an exile

	trial        time.Duration
	healthySince map[attachment]time.Time
	steady       []wire.BackendID             // the backends that have passed their trial
	lastArrival  map[wire.BackendID]time.Time // of the backends that are not proven yet

	window, moving int // how many rooms may be on their way, and how many are
}

func newHomeRegion(log *slog.Logger) *homeRegion {
	return &homeRegion{log: log, trial: firstTrial, window: firstReturns, lastArrival: map[wire.BackendID]time.Time{}}
}

func (r *homeRegion) takesRoom() bool { return len(r.steady) > 0 && r.moving < r.window }

func (r *homeRegion) isForgotten() bool { return r.moving == 0 && time.Since(r.neededAt) > provenAfter }

// observe takes the backends that are healthy now.
func (r *homeRegion) observe(healthy []attachment) {
	maps.DeleteFunc(r.lastArrival, func(_ wire.BackendID, at time.Time) bool { return time.Since(at) > provenAfter })
	for id := range r.lastArrival {
		if !slices.ContainsFunc(healthy, func(a attachment) bool { return a.id == id }) {
			r.setBack("a backend has ended or failed soon after rooms returned to it")
		}
	}
	before := r.healthySince
	r.healthySince, r.steady = map[attachment]time.Time{}, nil
	for _, a := range healthy {
		since, wasHealthy := before[a]
		if !wasHealthy {
			since = time.Now()
		}
		r.healthySince[a] = since
		if time.Since(since) >= r.trial {
			r.steady = append(r.steady, a.id)
		}
	}
}

// noteArrival blames the region only if no room that it has loaded makes up for a failure, which may be the room's own.
func (r *homeRegion) noteArrival(to wire.BackendID, loadErr error) {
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
func (r *homeRegion) setBack(reason string) {
	r.trial, r.window = min(2*r.trial, maxTrial), firstReturns
	r.healthySince, r.steady = nil, nil
	clear(r.lastArrival)
	r.log.Warn("rooms wait longer before they return to their home", "wait", r.trial, "reason", reason)
}
