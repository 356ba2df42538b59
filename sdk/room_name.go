package sdk

import (
	"cmp"
	"fmt"
	"regexp"
	"sync"

	"github.com/trunkline-edge/trunkline/internal/protocol/roomnames"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file decides under which name a room runs. Anyone can start a room by its ID, which selects no kind. So a room takes a caller's
// name only if that name selects the handlers that the room already has. sdk/js/backend/room/name.js is its twin.

// errUnclaimed refuses a caller whose room name selects a kind, although other handlers have written the room's content. Its reason
// begins with wire.ReasonUnknownKind, which makes the sender of a post wait and retry.
var errUnclaimed = &CloseError{
	Code:   wire.CodePolicy,
	Reason: wire.ReasonUnknownKind + ", because it was stored without this name; see the backend's log, and run 'trunkline store claim'",
}

// roomName holds the name under which a room runs and, until that is settled, stands in with the first name that a caller has brought. It
// is safe for concurrent use, and takes no other lock.
type roomName struct {
	mu      sync.Mutex
	offered string // the first name that a caller has brought, or empty
	own     string // empty if the room runs under its ID
	settled bool   // own is valid
}

// nameOf returns text as a room's name, or "" if text is only the room's ID. Older nodes and SDKs pass the ID as a name.
func nameOf(id wire.RoomID, text string) string {
	if text == id.String() {
		return ""
	}
	return text
}

// likelyName matches IDs such as "lobby" that are unlikely to be the hash of another name. About 1 in 2,400 hashes matches.
var likelyName = regexp.MustCompile(`^([0-9a-z]{2,10}|[a-z]{1,11})$|board|chat|game|lobby|match|queue|room`)

// mayHaveOtherKind reports whether the room has no kind, but its ID may be the hash of a name that selects one.
func (r *Room) mayHaveOtherKind() bool {
	return r.name.get() == "" && r.Kind() == "" && len(r.b.kinds.declared) > 0 && !likelyName.MatchString(r.id.String())
}

// get returns the room's name, or "". Until the name is settled, it returns the first name that a caller has brought.
func (n *roomName) get() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.settled {
		return n.own
	}
	return n.offered
}

func (n *roomName) offer(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.offered = cmp.Or(n.offered, name)
}

func (n *roomName) firstOffer() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.offered
}

func (n *roomName) settle(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.own = name
	n.settled = true
}

// takeName runs on the room's worker before each caller's handler. It gives a nameless room the name that the caller has used, if that name
// selects the room's kind. If it selects another kind, a room of which the store has nothing is released to load again under the name.
// For a stored room, takeName returns false instead, and the caller must be refused with errUnclaimed. In all other cases it returns true,
// and the caller of a room that is leaving then waits for its next load.
func (r *Room) takeName(name string) (mayEnter bool) {
	if name == "" || r.name.get() != "" || !r.inPhase(phaseActive) {
		return true
	}
	if r.b.kinds.forName(name) == r.kind.Load() {
		r.name.settle(name)
		return true
	}
	if r.stored == nil || r.isNew() && len(r.postSender.committed.Posts) == 0 {
		r.giveWay()
		return true
	}

	r.stored.Changed(commit.MustWrite) // the write fails if an operator has claimed the room since it was loaded
	r.stored.SaveWithRetries()
	if r.inPhase(phaseActive) {
		r.logUnclaimed(name)
	}
	return false
}

// giveWay releases a room that has no stored content, so that it loads again under its name. It first closes the sessions that have
// joined by ID with CodeTryLater, so that their clients return a little later.
func (r *Room) giveWay() {
	for _, s := range r.copySessions() {
		if s.byID {
			_ = s.Close(wire.CodeTryLater, "the room is loaded again under its name") // fails only if the session has ended
		}
	}
	r.releaseOrEvict()
}

func (r *Room) logUnclaimed(name string) {
	command := fmt.Sprintf("trunkline store claim NAME --app %v", r.lastTunnel().tun.App())
	r.b.warnings.Warn("refusing a caller whose name selects a kind, because the room was stored without that name; run '"+command+
		"' with --keep or --discard", roomnames.LogArgs(r.id, name)...)
}

// noteRejection warns about the room's current and later posts if mayBlockKind keeps it out of the store.
func (r *Room) noteRejection() {
	if !r.mayBlockKind() {
		return
	}
	r.expiry.hasRejected.Store(true)
	if r.postSender.unsaved() {
		r.postSender.warnOfHeldPosts()
	}
}
