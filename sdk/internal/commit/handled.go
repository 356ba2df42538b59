package commit

import (
	"cmp"
	"maps"
	"slices"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// MaxEndedSessions is for how many clients without a session a stored room remembers the last handled message, to recognize duplicates.
const MaxEndedSessions = 4096

// handledMessages holds the number of the last handled message of each client of a stored room, so that a resent one does not run twice.
type handledMessages struct {
	last     map[ClientKey]handledMessage // nil until the first message
	clock    int                          // counts the updates of last
	restored int                          // size of last after the room was opened
	cached   []store.Message              // the result of list, or nil after an update
}

type handledMessage struct {
	seq uint64
	at  int // value of handledMessages.clock
}

func (c ClientKey) message(seq uint64) store.Message {
	return store.Message{User: c.User, Client: c.ID, Seq: seq}
}

func (h *handledMessages) restore(list []store.Message) {
	for _, m := range list {
		h.add(ClientKey{m.User, m.Client}, m.Seq)
	}
	h.restored = len(h.last)
}

func (h *handledMessages) has(client ClientKey, seq uint64) bool { return seq <= h.last[client].seq }

func (h *handledMessages) add(client ClientKey, seq uint64) {
	if h.last == nil {
		h.last = make(map[ClientKey]handledMessage)
	}
	h.clock++
	h.last[client] = handledMessage{seq, h.clock}
	h.cached = nil
}

// list returns each client's last handled message, oldest first. If there are too many clients, it forgets the oldest ones without a
// session. The limit leaves space for all clients that were restored from the store, because they may still be reconnecting.
func (h *handledMessages) list(withSession func() map[ClientKey]bool) []store.Message {
	if h.cached != nil {
		return h.cached
	}

	clients := slices.SortedFunc(maps.Keys(h.last), func(a, b ClientKey) int { return cmp.Compare(h.last[a].at, h.last[b].at) })
	limit := max(h.restored, MaxEndedSessions)
	var sessions map[ClientKey]bool // stays nil if no client can be dropped
	if len(clients) > limit {
		sessions = withSession()
		limit = max(limit, MaxEndedSessions+len(sessions))
	}

	h.cached = make([]store.Message, 0, len(clients))
	for _, client := range clients {
		if len(h.last) > limit && sessions != nil && !sessions[client] {
			delete(h.last, client)
		} else {
			h.cached = append(h.cached, client.message(h.last[client].seq))
		}
	}
	return h.cached
}
