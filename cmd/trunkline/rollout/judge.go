package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

const (
	// recentTime is the period before the rollout in which a failure on an old backend marks a room as already failing.
	recentTime = time.Minute
	// recentRetryTime replaces recentTime for alarms and posts, whose retries are up to 5 minutes apart.
	recentRetryTime = 10 * time.Minute
)

// Failure describes the failure that has ended a rollout: the backend, the room if there is one, and either the Handler that has failed or
// another Reason.
type Failure struct {
	Room        string `json:"room,omitempty"` // empty if a whole backend has failed
	Name        string `json:"name,omitempty"`
	BackendName string `json:"backendName"`
	Handler     string `json:"handler,omitempty"`  // like admin.Assignment.FailedHandler
	Function    string `json:"function,omitempty"` // like admin.RoomActivity.LastFunction; it has no effect on the verdict
	Reason      string `json:"reason,omitempty"`
}

func (f *Failure) Error() string {
	room := label(f.Room, f.Name)
	switch {
	case f.Room == "":
		return fmt.Sprintf("backend %q has failed: %s", f.BackendName, f.Reason)
	case f.Handler == "":
		return fmt.Sprintf("room %s has failed on backend %q: %s", room, f.BackendName, f.Reason)
	case f.Function != "":
		return fmt.Sprintf("%s (handler %q) of room %s has failed on backend %q, whose log has the error", f.Function, f.Handler, room, f.BackendName)
	case f.Handler == "every":
		return fmt.Sprintf(`the tick (handler "every") of room %s has failed on backend %q, whose log has the error`, room, f.BackendName)
	}
	return fmt.Sprintf("the handler %q of room %s has failed on backend %q, whose log has the error", f.Handler, room, f.BackendName)
}

func label(id, name string) string {
	if name == "" || name == id {
		return id
	}
	return fmt.Sprintf("%q (%s)", name, id)
}

// A judge decides whether a room's failure on a new backend ends the rollout. It excuses rooms that were already failing on the old
// backends, and tolerates up to Config.Tolerate others. It is safe for concurrent use.
type judge struct {
	// These fields hold the rollout's admin calls, backends, configuration and start time. They never change, and need no lock.
	cluster *cluster
	fleet   *fleet
	cfg     Config
	began   time.Time

	mu        sync.Mutex
	survived  map[string]string // the handler whose recent errors a room has survived on an old backend; guarded by mu, like the other maps
	excused   map[string]bool   // the rooms that were already failing
	tolerated map[string]bool   // the other rooms that have failed; at most Config.Tolerate
}

func newJudge(c *cluster, f *fleet, cfg Config) *judge {
	return &judge{
		cluster: c, fleet: f, cfg: cfg, began: time.Now(),
		survived: map[string]string{}, excused: map[string]bool{}, tolerated: map[string]bool{},
	}
}

// isFailing reports whether a room is known to fail: the rollout has excused or tolerated its failure, or it is quarantined for crashes.
func (j *judge) isFailing(room admin.Room) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	isQuarantined := room.Crash != nil && room.Crash.Action == "quarantined"
	return j.excused[room.Room] || j.tolerated[room.Room] || isQuarantined
}

// wasFailing reports whether a room has been excused, because it was already failing on the old backends.
func (j *judge) wasFailing(room string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.excused[room]
}

// noteSurvivedErrors records which handler has recently failed in a room that keeps running on an old backend. That backend forgets the
// error when the room leaves.
func (j *judge) noteSurvivedErrors(why admin.RoomExplanation) {
	if why.Activity == nil || !j.fleet.hasOnOld(why.Room) || !j.isRecent(why.Activity.LastHandler, why.Activity.LastErrorAt) {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.survived[why.Room.Room] = why.Activity.LastHandler
}

func (j *judge) isRecent(handler string, at time.Time) bool {
	if handler == "alarm" || handler == "post" {
		return j.began.Sub(at) < recentRetryTime
	}
	return handler != "" && j.began.Sub(at) < recentTime
}

// weigh decides whether a room's failure on a new backend ends the rollout. If so, it returns the failure as an error. It returns nil, and
// marks the room as excused or tolerated, if the room fails on the old backends too or if Config.Tolerate allows one more failing room.
// movedIn is the epoch in which the rollout has moved the room to the new backend, or 0 if it has not moved the room.
func (j *judge) weigh(ctx context.Context, failure *Failure, movedIn uint64) error {
	if j.isFailing(admin.Room{Room: failure.Room}) {
		return nil
	}

	if failure.Handler == "load" { // the new backend has saved nothing, so the old ones can still be asked
		movedIn = 0
	}
	handlers, err := j.failuresOnOld(ctx, failure.Room, failure.Handler, movedIn)
	if err != nil {
		// The old backends could not be asked, so nothing excuses the room's failure, and that failure is what ends the rollout.
		return cmp.Or(ctx.Err(), error(failure))
	}

	if explains(handlers, failure.Handler) {
		j.excuse(failure.Room, failure.Name)
		return nil
	}

	if movedIn == 0 && len(j.fleet.checkers(j.fleet.witnesses())) == 0 {
		j.cfg.Progress(fmt.Sprintf("warning: no old backend with a recent SDK can tell whether room %s was already failing; "+
			"if it was, use --tolerate", label(failure.Room, failure.Name)))
	}
	if failure.Handler == hangs {
		failure.Handler = ""
		failure.Reason = fmt.Sprintf("it has not loaded and saved within %v; look for a handler that hangs, or raise --timeout", j.cfg.Timeout)
	}
	return j.count(failure)
}

// explains reports whether a room's known failing handlers include the given handler, or "load", whose failure accounts for any other.
func explains(handlers []string, handler string) bool {
	return slices.Contains(handlers, handler) || slices.Contains(handlers, "load")
}

// failuresOnOld returns the names of a room's handlers that fail on the old backends. handler is the one whose failure is in question.
//
// If movedIn is 0 and the known failures do not explain handler, it also has an old backend check the room. A movedIn above 0 is
// the epoch of the room's move to a new backend. Failures from then on do not count, because the new code may have saved state that the old
// code cannot run.
func (j *judge) failuresOnOld(ctx context.Context, room, handler string, movedIn uint64) ([]string, error) {
	why, err := j.cluster.explain(ctx, room)
	if err != nil {
		return nil, err
	}

	handlers := j.knownFailures(why, movedIn)
	checkers := j.fleet.checkers(j.fleet.witnesses())
	if explains(handlers, handler) || movedIn != 0 || len(checkers) == 0 {
		return handlers, nil
	}

	own := slices.IndexFunc(checkers, func(b admin.Backend) bool { return b.ID == why.Room.Backend })
	result, err := j.cluster.checkSettled(ctx, checkers[max(own, 0)], room)
	if err != nil {
		return nil, err
	}
	if result.FailedHandler != "" && result.Outcome != admin.CheckHindered {
		return append(handlers, result.FailedHandler), nil
	}

	why, err = j.cluster.explain(ctx, room)
	return j.knownFailures(why, 0), err
}

// knownFailures returns the handlers of a room that have recently failed on old backends, according to its history and to the errors that
// it has survived there. Unless movedIn is 0, the history counts only before that epoch.
func (j *judge) knownFailures(why admin.RoomExplanation, movedIn uint64) (handlers []string) {
	if movedIn == 0 {
		j.noteSurvivedErrors(why)
	}
	for _, a := range why.Assignments {
		isBeforeMove := movedIn == 0 || a.Epoch < movedIn
		if j.fleet.isWitness(a.Backend, a.BackendName) && isBeforeMove && j.isRecent(a.FailedHandler, a.FailedAt) {
			handlers = append(handlers, a.FailedHandler)
		}
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	if handler := j.survived[why.Room.Room]; handler != "" {
		handlers = append(handlers, handler)
	}
	return handlers
}

// weighHistory looks in a room's history for its first failure on a new backend from the given epoch on. It returns that failure as an
// error, unless weigh excuses or tolerates it.
func (j *judge) weighHistory(ctx context.Context, why admin.RoomExplanation, from, movedIn uint64) error {
	for _, a := range why.Assignments {
		if a.Epoch >= from && a.FailedHandler != "" && hasID(j.fleet.new, a.Backend) {
			return j.weigh(ctx, &Failure{Room: why.Room.Room, Name: why.Room.Name, BackendName: a.BackendName, Handler: a.FailedHandler}, movedIn)
		}
	}
	return nil
}

// examineUnmoved checks whether a room whose move has not begun fails on its old backend. If so, it marks the room as already failing, so
// that the room does not count against the new backends.
func (j *judge) examineUnmoved(ctx context.Context, why admin.RoomExplanation) error {
	handlers, err := j.failuresOnOld(ctx, why.Room.Room, "save", 0)
	if len(handlers) > 0 {
		j.excuse(why.Room.Room, why.Room.Name)
	}
	return err
}

func (j *judge) excuse(room, name string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.excused[room] {
		j.cfg.Progress(fmt.Sprintf("room %s was already failing on the old backends, so it does not count", label(room, name)))
	}
	j.excused[room] = true
}

// count adds a room that has failed only on the new backends to the tolerated rooms, and reports that as progress. If Config.Tolerate other
// rooms are tolerated already, it returns the failure instead, which ends the rollout. A room counts only once.
func (j *judge) count(failure *Failure) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.tolerated[failure.Room] {
		return nil
	}
	if len(j.tolerated) >= j.cfg.Tolerate {
		return failure
	}
	j.tolerated[failure.Room] = true
	j.cfg.Progress(fmt.Sprintf("tolerated: %v", failure))
	return nil
}
