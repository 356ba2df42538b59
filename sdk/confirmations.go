package sdk

import "errors"

// ErrNotCommitted means that the backend cannot confirm a commit: the room has left this backend without one, is a rollout's copy, or is
// new and has accepted no caller. See [Room.Committed].
var ErrNotCommitted = errors.New("the room has left this backend without the commit, or is new and has accepted no caller")

// Committed starts a commit as soon as possible, despite BackendConfig.SaveEvery. The channel receives one value: nil once the store has
// the room's changes so far. They include all changes of the running handler, so receiving in one of the room's handlers deadlocks. Pass
// the channel to a goroutine instead. Do not call Committed in Handlers.Save, where it would ask for commits without end.
//
// A commit that fails is repeated, and the channel waits. It receives [ErrNotCommitted] if the room leaves this backend without a
// confirmed commit, is a rollout's copy, or is new and has accepted no caller. Without BackendConfig.Store, it receives another error.
func (r *Room) Committed() <-chan error {
	result := make(chan error, 1)
	if r.stored == nil {
		result <- errors.New("sdk: a commit needs a store; set BackendConfig.Store")
		return result
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.confirmations.ended {
		result <- ErrNotCommitted
		return result
	}
	if len(r.confirmations.asked) == 0 {
		r.worker.postLocked(event{kind: evTask, do: r.hurryConfirmations})
	}
	r.confirmations.asked = append(r.confirmations.asked, result)
	return result
}

// confirmations holds the result channels of Room.Committed until the room's worker passes them to the room's Committer.
// Room.mu guards it. sdk/js/backend/commit/confirmations.js is its twin.
type confirmations struct {
	asked []chan<- error
	ended bool // the room has had its last commit, or never commits
}

// hurryConfirmations makes the pending calls of Committed wait for the next commit, and asks for that commit as soon as possible. It runs
// on the room's worker after a call of Committed.
func (r *Room) hurryConfirmations() {
	r.deferConfirmations()
	r.stored.Hurry()
}

// deferConfirmations makes the pending calls of Committed wait for the commit of the next checkpoint. It runs on the room's worker between
// two handlers. Each checkpoint calls it too, so that no call misses a commit that already contains the caller's changes.
func (r *Room) deferConfirmations() {
	r.mu.Lock()
	asked := r.confirmations.asked
	r.confirmations.asked = nil
	r.mu.Unlock()
	if len(asked) > 0 {
		r.stored.Confirm(func(isStored bool) { confirm(asked, isStored) })
	}
}

// endConfirmations fails the remaining calls of Committed, and all later ones, with ErrNotCommitted.
func (r *Room) endConfirmations() {
	r.mu.Lock()
	defer r.mu.Unlock()
	confirm(r.confirmations.asked, false)
	r.confirmations = confirmations{ended: true}
}

func confirm(results []chan<- error, isStored bool) {
	err := ErrNotCommitted
	if isStored {
		err = nil
	}
	for _, result := range results {
		result <- err
	}
}
