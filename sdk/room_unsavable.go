package sdk

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// unsavableSearchTime is how long a reloaded room searches. Its clients resend their messages at once.
	unsavableSearchTime = 10 * time.Second
	// maxContent is the size of the store's largest record.
	maxContent = 64 << 20
)

// unsavableMark is an extra entry of the failed messages, where it matches no message. It asks the room's next backend to search.
var unsavableMark = store.Message{Client: wire.ClientID([]byte("unsavable change"))}

// unsavableSearch finds the message, join or request that makes Handlers.Save fail. A commit covers many of them, so a room that was
// reloaded for that failure calls Save before and after each. One is guilty if Save has worked just before it, and never again until
// the room gives up. The room's worker owns it.
type unsavableSearch struct {
	room     *Room
	searches bool
	marked   bool // the store has the mark, and Save has not worked since the load
	works    bool // Save has worked since the load
	suspect  *event
}

// restore starts the search if the loaded state has the mark. The next commit drops the mark.
func (u *unsavableSearch) restore() {
	st := u.room.stored
	i := slices.Index(st.latest.state.Failed, unsavableMark)
	if i < 0 {
		return
	}
	u.searches, u.marked = true, true
	st.latest.state.Failed = slices.Delete(slices.Clone(st.latest.state.Failed), i, i+1)
	st.log.Warn("a room could not be saved, so Save runs around each message", "room", u.room.id, "for", unsavableSearchTime)
}

// watches reports whether the room must pass an event to watch.
func (u *unsavableSearch) watches(e *event) bool {
	if !u.searches || u.suspect != nil || time.Since(u.room.acceptedAt) >= unsavableSearchTime {
		return false
	}
	return e.kind == evData || e.kind == evOpen || e.kind == evRequest
}

// watch handles an event between two checkpoints.
func (u *unsavableSearch) watch(e *event, payload []byte) {
	r := u.room
	r.stored.markChanged() // an earlier checkpoint would not show that Save works now
	if r.stored.tryCheckpoint() != nil {
		u.suspect = new(*e)
	}
	r.awaitLease()
	r.handleEvent(e, payload)
	if u.suspect == nil {
		return
	}
	r.awaitLease()
	if r.stored.tryCheckpoint() != nil {
		u.suspect = nil
	}
}

// checkContent takes each result of Save, and returns an error if no store would.
func (u *unsavableSearch) checkContent(content []byte) error {
	if len(content) > maxContent {
		return fmt.Errorf("a result of %d bytes exceeds the limit of 64 MiB; save less content", len(content))
	}
	u.works, u.marked, u.suspect = true, false, nil
	return nil
}

// gaveUp is called when the room has been abandoned because it cannot be saved.
func (u *unsavableSearch) gaveUp() {
	if u.suspect != nil {
		u.skip(u.suspect)
	}
	st := u.room.stored
	hasContent := st.hasState || st.latest.change > 0
	if hasContent && !u.marked { // a needless commit would reset the backoff of a room that keeps failing
		state := st.amend()
		state.Failed = append(slices.Clip(state.Failed), unsavableMark)
	}
	u.marked, u.suspect = true, nil
}

// opensBeforeMark corrects the store's count of opens without a commit, which the commit of the mark has restarted.
func (u *unsavableSearch) opensBeforeMark() uint64 {
	if u.searches && !u.works {
		return 1
	}
	return 0
}

// skip keeps an event from the reloaded room, as after a panic of its handler.
func (u *unsavableSearch) skip(e *event) {
	r := u.room
	log := r.stored.log.With("room", r.id)
	switch e.kind {
	case evData:
		log.Error("skipping a message after which its room cannot be saved", "user", e.session.User(), "number", e.seq)
		r.stored.recordFailure(e.session.client, e.seq)
	case evOpen:
		log.Error("closing a session after whose join its room cannot be saved", "user", e.session.User())
		_ = e.session.Close(wire.CodeInternal, "") // fails only if the session has ended or lost its tunnel
	default:
		log.Error("failing a request after which its room cannot be saved", "user", e.request.user)
		r.mu.Lock()
		defer r.mu.Unlock()
		if e.request.state == exchangeBegun && e.request.sent == 0 {
			e.request.answerAtOnce(http.StatusInternalServerError, "Content-Type: text/plain; charset=utf-8\r\n", handlerFailed+"\n")
		}
	}
}
