// Package rollout hands an app's rooms from its old backends to new ones, and brings them back if the new ones fail. It uses only the
// admin API.
//
// The side that is not serving is on standby: first the new backends, and after the switch the old ones. A standby backend gets only the
// rooms that the rollout gives it, and those that no other backend can serve. So at whichever step a rollout fails, is killed or is
// superseded, the cluster's own rules send a room that fails to load to a backend that can load it. A deliberate refusal is final.
//
//	rollout.go   the steps, in order
//	fleet.go     which backends are old and new, whether rooms can move between them, and where each room goes
//	cluster.go   the calls to the admin API
//	roles.go     which backends are open and which on standby
//	dry_run.go   the copies of rooms that run before any room moves
//	trial.go     one room's move, and the checks that follow it
//	monitor.go   what else happens to the new backends meanwhile
//	failure.go   what has failed
//	baseline.go  what was already failing on the old backends
//	judge.go     whether a room's failure counts against the new backends
//	back.go      the rollback
//
// [Run] waits for all goroutines of the package.
package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	// firstRooms is how many rooms are tried on the new backends at a time, until one has passed and all others may move.
	firstRooms = 3
	// lastPasses is the most passes in which the rollout moves remaining rooms, once the old backends get no new ones.
	lastPasses = 3
	// leastWatch is how long the new backends must stay up before the switch even if they get no room, unless Config.Watch is shorter.
	leastWatch = 2 * time.Second
)

// Config describes one rollout: the app and its new backends, the limits on time, rate and failing rooms, and where progress is reported.
type Config struct {
	App      string   // may be empty if only one app has such backends
	Backends []string // the names or IDs of the new backends
	Version  string   // selects the new backends if Backends is empty

	Watch    time.Duration // how long each room must run on its new backend
	Timeout  time.Duration // how long a room may take to load and save
	Rate     int           // moves per second; positive
	Tolerate int           // how many rooms may fail without ending the rollout
	// SkipRunningCopies limits dry runs to stored rooms, for a game in which a copy would disturb the running room.
	SkipRunningCopies bool

	// Progress gets one line of text at a time, from any goroutine. A line may contain the names of rooms and backends.
	Progress func(line string)
}

// Report is the result of a rollout: how many rooms were checked and moved, which rooms are left, which backends may stop or are still
// needed, and the failure, if any.
type Report struct {
	Checked int          `json:"checked"`          // the stored rooms that new backends have loaded without committing
	DryRuns int          `json:"dryRuns"`          // the running rooms whose copy has passed before the first move
	Moved   int          `json:"moved"`            // the rooms that have passed on a new backend
	Left    []LeftRoom   `json:"left"`             // the rooms that are not where they should be after the rollout or its rollback
	Old     []OldBackend `json:"old"`              // empty after a failure
	Undone  []string     `json:"undone,omitempty"` // the names of the new backends after a complete rollback; they may stop
	Needed  []string     `json:"needed,omitempty"` // the names of the new backends, if the old ones cannot load what they have saved
	Failure *Failure     `json:"failure,omitempty"`
}

// LeftRoom is a room that a rollout or its rollback has not moved, with the backend on which it stays and the reason.
type LeftRoom struct {
	Room        string `json:"room"`
	Name        string `json:"name,omitempty"`
	BackendName string `json:"backendName"`
	Reason      string `json:"reason"`
}

func (l LeftRoom) String() string {
	return fmt.Sprintf("room %s stays on backend %q: %s", label(l.Room, l.Name), l.BackendName, l.Reason)
}

// OldBackend names an old backend after a successful rollout, and says whether it is still needed or may stop.
type OldBackend struct {
	BackendName string `json:"backendName"`
	// Needed means that rooms require the backend's version, so it stays open. Any other old backend is on standby, and may stop.
	Needed bool `json:"needed"`
}

// NotUndoneError is a rollout's failure after which the old backends do not serve all rooms, so the new ones may be needed.
type NotUndoneError struct{ error }

func (e NotUndoneError) Unwrap() error { return e.error }

var errInterrupted = errors.New("interrupted")

// rollout holds the configuration and the parts that the steps of one Run share. Its fields are constant, and safe for concurrent use.
type rollout struct {
	Config
	cluster *cluster
	fleet   *fleet
	roles   *roles
	judge   *judge
	dryRuns *dryRuns
	trials  *trials
}

// Run hands an app's rooms from its old backends to the new ones that cfg selects, and returns a report. If that fails or ctx ends, Run
// brings the rooms back before it returns the error. The error is a [NotUndoneError] if the old backends cannot take all rooms back.
func Run(ctx context.Context, api API, cfg Config) (Report, error) {
	report := Report{Left: []LeftRoom{}, Old: []OldBackend{}}
	c := &cluster{api: api, app: cfg.App, timeout: cfg.Timeout}
	f, err := findFleet(ctx, c, cfg)
	if err != nil {
		return report, fmt.Errorf("%w. Nothing has changed", err)
	}
	j := newJudge(c, f, cfg)
	d := &dryRuns{cluster: c, fleet: f, judge: j, cfg: cfg}
	r := &rollout{Config: cfg, cluster: c, fleet: f, judge: j, dryRuns: d, trials: newTrials(c, f, j, d, cfg)}

	if r.roles, err = takeOver(ctx, c, r.firstRoles(), cfg.Progress); err != nil {
		return report, fmt.Errorf("%w. No room has moved", err)
	}
	err = r.runMonitored(ctx, &report)
	report.Moved = r.trials.countPassed()
	if err == nil {
		return report, nil
	}

	if ctx.Err() != nil {
		err = errInterrupted
	}
	report.Failure, _ = errors.AsType[*Failure](err)
	report.Old = []OldBackend{}
	// The rooms must come back after an interrupt too, so the rollback ignores the end of ctx.
	err = r.undo(context.WithoutCancel(ctx), err, &report)
	return report, err
}

// firstRoles puts the new backends on standby and opens the serving old ones. The new ones stay open if the app has no old backend, or if
// they already serve in place of the old ones.
func (r *rollout) firstRoles() roleChange {
	if len(r.fleet.old) == 0 {
		r.Progress("the app has no other backend, so the new ones are checked while they take all rooms")
	}
	if len(r.fleet.old) == 0 || r.fleet.hasSwitchedBefore() {
		r.fleet.switched.Store(true)
		return roleChange{open: r.fleet.new}
	}
	return roleChange{open: r.fleet.serving(), standby: r.fleet.new}
}

// runMonitored runs the rollout's steps while a monitor polls the cluster beside them. The first failure that either finds ends both, and
// is returned.
func (r *rollout) runMonitored(ctx context.Context, report *Report) error {
	m := &monitor{cluster: r.cluster, roles: r.roles, fleet: r.fleet, judge: r.judge, trials: r.trials}
	stepsEnded := make(chan struct{})
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return m.run(ctx, stepsEnded) })
	group.Go(func() error {
		err := r.runSteps(ctx, report)
		if err == nil {
			close(stepsEnded)
		}
		return err
	})
	return group.Wait()
}

func (r *rollout) runSteps(ctx context.Context, report *Report) (err error) {
	hasStayedUp := time.After(min(r.Watch, leastWatch))
	r.judge.baseline.readLists(ctx)

	if report.Checked, err = r.dryRuns.runStored(ctx); err != nil {
		return err
	}
	if report.DryRuns, err = r.dryRuns.runRunning(ctx); err != nil {
		return err
	}
	if err := r.moveRunningRooms(ctx); err != nil {
		return err
	}
	chans.Wait(ctx, hasStayedUp)

	report.Old, err = r.switchBackends(ctx)
	if err != nil {
		return err
	}

	// From now on, rooms start on the new backends, where the monitor watches them.
	r.Progress(fmt.Sprintf("watching new rooms for %v", r.Watch))
	hasWatched := time.After(r.Watch)
	if report.Left, err = r.moveLastRooms(ctx, report.Old); err != nil {
		return err
	}
	chans.Wait(ctx, hasWatched)
	return ctx.Err()
}

// moveRunningRooms moves firstRooms running rooms at a time to the new backends, until one has run there without a failure, and then moves
// the rest. It skips rooms that are failing or require an old version. It also watches the rooms that were already on the new backends.
func (r *rollout) moveRunningRooms(ctx context.Context) error {
	rooms, err := r.cluster.rooms(ctx)
	if err != nil {
		return err
	}
	early := slices.DeleteFunc(slices.Clone(rooms), func(room admin.Room) bool { return !r.fleet.hasOnNew(room) })
	waiting := slices.DeleteFunc(rooms, func(room admin.Room) bool { return !r.fleet.mayMove(room) || r.judge.isFailing(room) })
	slices.SortStableFunc(waiting, byRisk)

	for hasPassed := false; !hasPassed && len(early)+len(waiting) > 0; {
		count := min(firstRooms, len(waiting))
		before := r.trials.countPassed()
		r.Progress(fmt.Sprintf("trying the first rooms (%d) for %v", count+len(early), r.Watch))
		if err := r.trials.run(ctx, slices.Concat(early, waiting[:count])); err != nil {
			return err
		}
		hasPassed = r.trials.countPassed() > before
		early = nil
		waiting = waiting[count:]
	}

	if len(waiting) > 0 {
		r.Progress(fmt.Sprintf("moving the other rooms (%d)", len(waiting)))
	}
	return r.trials.run(ctx, waiting)
}

// byRisk orders rooms for their moves, with the fewest players first. Empty rooms come last, since they may run little of the game's code.
func byRisk(a, b admin.Room) int {
	if a.Sessions == 0 || b.Sessions == 0 {
		return cmp.Compare(b.Sessions, a.Sessions)
	}
	return cmp.Compare(a.Sessions, b.Sessions)
}

// switchBackends opens the new backends for new rooms and puts the old ones on standby, except those whose version some room requires.
// It returns the old backends, and which of them are still needed.
func (r *rollout) switchBackends(ctx context.Context) ([]OldBackend, error) {
	var rooms []admin.Room
	var err error
	if r.fleet.dropsVersion() { // the resting rooms may be many
		rooms, err = r.cluster.allRooms(ctx)
	}
	if err != nil {
		return nil, err
	}

	live, err := r.cluster.backends(ctx)
	if err != nil {
		return nil, err
	}

	result := []OldBackend{}
	var needless []admin.Backend
	for _, b := range r.fleet.oldAmong(live) {
		needed := slices.ContainsFunc(rooms, func(room admin.Room) bool { return r.fleet.isNeededFor(b, room) })
		result = append(result, OldBackend{BackendName: b.BackendName, Needed: needed})
		if !needed {
			needless = append(needless, b)
		}
	}
	r.fleet.switched.Store(true)
	return result, r.roles.set(ctx, roleChange{open: r.fleet.new, standby: onlyOpen(needless)})
}

// moveLastRooms moves to the new backends the rooms that have begun on an old backend or returned to one meanwhile, in up to lastPasses
// passes. Rooms that are known to fail are tried only in the first pass. It returns the rooms that stay behind.
func (r *rollout) moveLastRooms(ctx context.Context, old []OldBackend) ([]LeftRoom, error) {
	for pass := 0; ; pass++ {
		rooms, err := r.cluster.rooms(ctx)
		if err != nil {
			return nil, err
		}

		movable := slices.DeleteFunc(slices.Clone(rooms), func(room admin.Room) bool {
			return !r.fleet.mayMove(room) || pass > 0 && r.judge.isFailing(room)
		})
		if len(movable) == 0 || pass == lastPasses {
			return r.explainLeftRooms(rooms, old)
		}

		r.Progress(fmt.Sprintf("moving the remaining rooms (%d)", len(movable)))
		if err := r.trials.run(ctx, movable); err != nil {
			return nil, err
		}
	}
}

// explainLeftRooms lists the rooms that are still on old backends, each with its reason. A healthy room on a backend that is about to stop
// counts as a failure, which is returned as an error unless Config.Tolerate allows it.
func (r *rollout) explainLeftRooms(rooms []admin.Room, old []OldBackend) ([]LeftRoom, error) {
	left := []LeftRoom{}
	for _, room := range rooms {
		if !r.fleet.hasOnOld(room) {
			continue
		}

		var reason string
		switch {
		case r.fleet.needsOldVersion(room):
			reason = fmt.Sprintf("its clients require version %q", room.RequiredVersion)
		case r.judge.isFailing(room):
			reason = "it is failing"
		case room.Status != "firm":
			reason = "the backend has not accepted it yet"
		case slices.Contains(old, OldBackend{BackendName: room.BackendName, Needed: true}):
			reason = "that backend still takes rooms"
		default:
			reason = r.trials.lastObstacle(room.Room)
			if err := r.judge.count(&Failure{Room: room.Room, Name: room.Name, BackendName: room.BackendName, Reason: reason}); err != nil {
				return nil, err
			}
		}
		left = append(left, leftRoom(room, reason))
	}
	return left, nil
}
