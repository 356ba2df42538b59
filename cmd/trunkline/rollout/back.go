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

// stuckTime is how long a rollback keeps trying while the number of rooms on the new backends does not fall. It then gives up.
const stuckTime = 30 * time.Second

// bringBack rolls back: it reopens the old backends, drains the new ones, and moves their rooms back until none remains. It gives up if no
// old backend can take the remaining rooms, or if their number has not fallen for stuckTime. It then returns those rooms and an error.
func (r *rollout) bringBack(ctx context.Context) (left []LeftRoom, err error) {
	left = []LeftRoom{}
	for fewest, deadline := 0, (time.Time{}); ; chans.Sleep(ctx, retryPause) {
		targets, err := r.reopenOldBackends(ctx)
		if err != nil {
			return left, err
		}

		rooms, err := r.cluster.rooms(ctx)
		if err != nil {
			return left, err
		}
		rooms = slices.DeleteFunc(rooms, func(room admin.Room) bool { return !r.fleet.isNew(room.Backend, room.BackendName) })
		if len(rooms) == 0 {
			return []LeftRoom{}, nil
		}

		if deadline.IsZero() || len(rooms) < fewest {
			fewest = len(rooms)
			deadline = time.Now().Add(stuckTime)
		}

		// Record the rooms that have run on a new backend, so that checkReturnedRooms can test whether the old backends still load them.
		for _, room := range rooms {
			r.trials.noteVisitor(room.Room)
		}
		left = r.moveBack(ctx, rooms, targets)
		mayHelp := slices.ContainsFunc(rooms, func(room admin.Room) bool { return len(withVersionFor(room, targets)) > 0 })
		if len(left) > 0 && (!mayHelp || time.Now().After(deadline)) {
			return left, fmt.Errorf("%v. The new backends are drained, and stopping them frees their rooms (%d)", left[0], len(left))
		}
	}
}

// reopenOldBackends cancels the drain of the old backends of fleet.serving that are still alive, and returns them. It drains the new
// backends, including any that has restarted. If no such old backend is left, it undrains the new ones instead, and returns an error.
func (r *rollout) reopenOldBackends(ctx context.Context) ([]admin.Backend, error) {
	live, err := r.cluster.backends(ctx)
	if err != nil {
		return nil, err
	}

	serving := r.fleet.serving()
	targets := slices.DeleteFunc(r.fleet.oldAmong(live), func(b admin.Backend) bool { return !hasName(serving, b.BackendName) })
	if len(targets) == 0 {
		err := r.cluster.setDraining(ctx, r.fleet.newAmong(live), false)
		return nil, cmp.Or(err, errors.New("no old backend is left, so the new ones take all rooms"))
	}

	closed := slices.DeleteFunc(slices.Clone(targets), func(b admin.Backend) bool { return !b.Draining })
	if err := r.cluster.setDraining(ctx, closed, false); err != nil {
		return nil, err
	}
	open := slices.DeleteFunc(r.fleet.newAmong(live), func(b admin.Backend) bool { return b.Draining })
	return targets, r.cluster.setDraining(ctx, open, true)
}

// moveBack tries once to move each room to one of the targets, preferably the backend from which it came, with up to maxConcurrentMoves at
// a time. It returns the rooms whose move has failed, each with the reason.
func (r *rollout) moveBack(ctx context.Context, rooms []admin.Room, targets []admin.Backend) []LeftRoom {
	errs := make([]error, len(rooms))
	var moves errgroup.Group
	moves.SetLimit(maxConcurrentMoves)
	for i, room := range rooms {
		moves.Go(func() error {
			errs[i] = r.moveRoomBack(ctx, room, targets)
			return nil
		})
	}
	_ = moves.Wait() // errs has the errors

	left := []LeftRoom{}
	for i, room := range rooms {
		if errs[i] != nil {
			left = append(left, LeftRoom{Room: room.Room, Name: room.Name, BackendName: room.BackendName, Reason: errs[i].Error()})
		}
	}
	return left
}

func (r *rollout) moveRoomBack(ctx context.Context, room admin.Room, targets []admin.Backend) error {
	origin := r.trials.origin(room.Room)
	if hasID(targets, origin) {
		targets = slices.DeleteFunc(slices.Clone(targets), func(b admin.Backend) bool { return b.ID != origin })
	}
	to, found := r.fleet.choose(room, targets)
	if !found {
		return fmt.Errorf("its clients require version %q", room.RequiredVersion)
	}

	// Move the room with DiscardState, because the new code may be unable to save it. If the save fails, the room continues from its last
	// commit, and its clients resend the rest, as after a crash.
	return r.cluster.move(ctx, room, admin.MoveRequest{To: fmt.Sprint(to.ID), DiscardState: true})
}

// checkReturnedRooms checks, after a rollback, all rooms that have run on a new backend, several at a time. It fails if the old backends
// cannot load one of them.
func (r *rollout) checkReturnedRooms(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentChecks)
	for _, id := range r.trials.listVisitors() {
		group.Go(func() error { return r.checkReturnedRoom(ctx, id) })
	}
	return group.Wait()
}

// checkReturnedRoom fails if the old backends cannot load the room after the rollback. It has an old backend check the room, or else relies
// on the room's history. A room passes if it was already failing, or if nothing can be learned about it.
func (r *rollout) checkReturnedRoom(ctx context.Context, id string) error {
	why, err := r.cluster.explain(ctx, id)
	if err != nil || r.judge.wasFailing(id) {
		return nil
	}

	cannotLoad := slices.ContainsFunc(why.Assignments, func(a admin.Assignment) bool {
		return a.FailedHandler == "load" && a.FailedAt.After(r.judge.began) && r.fleet.isOld(a.Backend, a.BackendName)
	})
	if checkers := r.fleet.checkers(r.fleet.witnesses()); len(checkers) > 0 {
		own := slices.IndexFunc(checkers, func(b admin.Backend) bool { return b.ID == why.Room.Backend })
		result, err := r.cluster.checkSettled(ctx, checkers[max(own, 0)], id)
		if err == nil && slices.Contains([]string{admin.CheckStored, admin.CheckRunning, admin.CheckRefused}, result.Outcome) {
			cannotLoad = result.FailedHandler == "load"
		}
	}

	if cannotLoad {
		return fmt.Errorf("the old backends cannot load room %s since the new ones have had it", label(id, why.Room.Name))
	}
	return nil
}
