package commit

import (
	"slices"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// keyedRequests holds the last requests of a room that had an Idempotency-Key, oldest first, so that a duplicate can be recognized.
type keyedRequests struct {
	listed []store.Request // the requests up to the last started commit, which shares the array, so the slice is never modified in place
	added  []store.Request // the later ones
}

func (k *keyedRequests) find(key [16]byte) *store.Request {
	for _, list := range [][]store.Request{k.added, k.listed} {
		for i := range list {
			if list[i].Key == key {
				return &list[i]
			}
		}
	}
	return nil
}

func (k *keyedRequests) hasSpaceForServer() bool {
	if len(k.added)+len(k.listed) < MaxServerKeys {
		return true
	}

	young := 0
	for _, list := range [][]store.Request{k.added, k.listed} {
		for i := range list {
			if mustStay(&list[i]) {
				young++
			}
		}
	}
	return young < MaxServerKeys
}

// list moves the n oldest requests of k.added to k.listed, the list that commits write to the store. If that exceeds the budgets, addKeys
// drops keys and responses, first those of a caller with too large a share, and otherwise the oldest.
func (k *keyedRequests) list(n int) {
	if n > 0 {
		k.listed = addKeys(k.listed, k.added[:n])
		k.added = k.added[n:]
	}
}

func (k *keyedRequests) remove(key [16]byte) {
	k.listed = slices.DeleteFunc(slices.Clone(k.listed), func(r store.Request) bool { return r.Key == key })
}

// recent returns the keyed requests that are younger than promptRetry, and so outlive the room's deletion. It omits their responses, which
// are room data and are deleted with the room.
func (k *keyedRequests) recent() (recent []store.Request) {
	for _, entry := range addKeys(k.listed, k.added) {
		if isRecent(&entry) {
			entry.Response = nil
			recent = append(recent, entry)
		}
	}
	return recent
}

// forgetOld keeps only the recent keys, which outlive the room's deletion, and drops their responses. k.added must be empty.
func (k *keyedRequests) forgetOld() { k.listed = k.recent() }
