package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/admin"
)

// maxConcurrentChecks limits the copies of stored rooms that run at once.
const maxConcurrentChecks = 8

// checkStoredRooms asks a new backend for a sample of the stored rooms, and makes the new backends run copies of them in parallel, without
// committing. It returns how many rooms have passed, and the first error or failure that ends the rollout.
func (r *rollout) checkStoredRooms(ctx context.Context) (int, error) {
	backends := r.fleet.checkers(r.fleet.new)
	if len(backends) == 0 {
		return 0, nil
	}

	sample, err := r.cluster.check(ctx, backends[0], "")
	if err != nil {
		return 0, err
	}
	if sample.Outcome == admin.CheckUnreadable || sample.Outcome == admin.CheckPending {
		r.Progress(fmt.Sprintf("warning: backend %q cannot list the stored rooms, so only running rooms are checked; see its log", backends[0].BackendName))
	}
	if len(sample.Rooms) == 0 {
		return 0, nil
	}

	r.Progress("loading some stored rooms without committing")
	var passed atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentChecks)
	for i := range max(len(sample.Rooms), len(backends)) { // each backend gets at least one
		group.Go(func() error {
			hasPassed, err := r.checkStoredRoom(ctx, backends[i%len(backends)], sample.Rooms[i%len(sample.Rooms)])
			// With more backends than rooms, some rooms are checked again, but each counts only once.
			if hasPassed && i < len(sample.Rooms) {
				passed.Add(1)
			}
			return err
		})
	}
	err = group.Wait()
	return int(passed.Load()), err
}

// checkStoredRoom has a new backend run a copy of a stored room, and reports whether the copy has passed. If the copy fails, the judge
// decides whether that ends the rollout. For a room that is already on a new backend, the judge weighs its recent failures instead. Other
// running rooms are skipped.
func (r *rollout) checkStoredRoom(ctx context.Context, b admin.Backend, id string) (hasPassed bool, err error) {
	why, err := r.cluster.explain(ctx, id)
	if err != nil || r.fleet.needsOldVersion(why.Room) || r.judge.isFailing(why.Room) {
		return false, err
	}
	if r.fleet.hasOnNew(why.Room) { // if it keeps failing, it may be gone again before its trial
		why.Assignments = slices.DeleteFunc(why.Assignments, func(a admin.Assignment) bool { return !r.judge.isRecent(a.FailedHandler, a.FailedAt) })
		return false, r.judge.weighHistory(ctx, why, 0, 0)
	}
	if isPlaced(why.Room) {
		// A copy of a running room could disturb what the room holds outside the store, such as a lock.
		return false, nil
	}

	result, err := r.cluster.checkSettled(ctx, b, id)
	failure := &Failure{Room: id, Name: cmp.Or(result.Name, why.Room.Name), BackendName: b.BackendName, Handler: result.FailedHandler}
	switch {
	case err != nil:
		failure.Reason = "the backend has ended or stopped responding while it ran a copy of the room: " + err.Error()
		return false, failure
	case result.Outcome == admin.CheckUnreadable:
		failure.Reason = "the backend cannot read the room from the store"
		return false, r.judge.count(failure)
	case result.Outcome == admin.CheckRefused && len(r.fleet.old) > 0 && len(r.fleet.checkers(r.fleet.witnesses())) == 0:
		r.Progress(fmt.Sprintf("warning: backend %q refuses the stored room %s, and the SDK of the old backends is too old to tell "+
			"whether they do too", b.BackendName, label(id, failure.Name)))
		return false, nil
	case result.Outcome == admin.CheckHindered && !r.passesOnOld(ctx, id):
		// A copy may not make such a fetch, which may be why it failed. The failure counts only if an old backend's copy passes.
		r.Progress(fmt.Sprintf("warning: the stored room %s is not checked, because its copy fails after a fetch that is no GET or HEAD; "+
			"skip that fetch if the room's epoch is 0", label(id, failure.Name)))
		return false, nil
	case result.FailedHandler != "":
		return false, r.judge.weigh(ctx, failure, 0)
	}
	return result.Outcome == admin.CheckStored || result.Outcome == admin.CheckRunning, nil
}

// passesOnOld has an old backend run a copy of a stored room, and reports whether it ran without a failure. It is false if none can.
func (r *rollout) passesOnOld(ctx context.Context, id string) bool {
	checkers := r.fleet.checkers(r.fleet.witnesses())
	if len(checkers) == 0 {
		return false
	}
	result, err := r.cluster.checkSettled(ctx, checkers[0], id)
	return err == nil && result.Outcome == admin.CheckStored && result.FailedHandler == ""
}
