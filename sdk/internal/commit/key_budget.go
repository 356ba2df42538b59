package commit

import (
	"cmp"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// This file decides which idempotency keys and stored responses a room forgets when it has too many. docs/internals/design/store.md has
// the rules.

const (
	// MaxKeptResponse is the size of the largest response that is stored with its key.
	MaxKeptResponse  = 16 << 10
	maxKeys          = 4096
	maxKeptResponses = 256 << 10
	// promptRetry is the age up to which an idempotency key counts as recent. Recent keys outlive their room's deletion.
	promptRetry = 10 * time.Minute
	// dropsPerKey is how many idempotency keys a room may drop for each new one. It exceeds one, so that a list beyond its limit shrinks
	// again.
	dropsPerKey = 2

	// A key of the app's servers stays for serverKeyAge, because payment providers retry for days. With MaxServerKeys younger ones, a room
	// takes no further key from a server.
	serverKeyAge  = 7 * 24 * time.Hour
	MaxServerKeys = 16384
)

// ServerCaller is the store.Request.Caller that the app's servers share: the hash of the kind and the user "server", without credentials.
var ServerCaller = [8]byte{0x13, 0xa1, 0x04, 0xf2, 0xad, 0x5d, 0xfc, 0xc1}

func isServerKey(entry *store.Request) bool { return entry.Caller == ServerCaller }

// mustStay reports whether an entry is a server's key that is younger than serverKeyAge.
func mustStay(entry *store.Request) bool {
	return isServerKey(entry) && time.Since(time.Unix(int64(entry.Time), 0)) < serverKeyAge
}

// dropOldServerKeys removes the oldest keys of servers beyond maxKeys, in place, except for those that must stay.
func dropOldServerKeys(list []store.Request) []store.Request {
	excess := -maxKeys
	for i := range list {
		if isServerKey(&list[i]) {
			excess++
		}
	}
	return slices.DeleteFunc(list, func(entry store.Request) bool {
		if excess <= 0 || !isServerKey(&entry) || mustStay(&entry) {
			return false
		}
		excess--
		return true
	})
}

// userKeyCost leaves the keys of servers out of the users' budget, so that neither can push out the other's.
func userKeyCost(entry *store.Request) int {
	if isServerKey(entry) {
		return 0
	}
	return 1
}

// keyBudget limits either the number of idempotency keys or the bytes of responses in a room's list. It tracks the total and each caller's
// share, to choose the entry to drop.
type keyBudget struct {
	limit   int // of the total
	floor   int // a caller whose share is at most this is singled out only while the total is above the ceiling
	ceiling int // recent entries may exceed the limit up to here; 0 if they may not
	cost    func(*store.Request) int

	total  int             // the cost of the counted entries
	shares map[[8]byte]int // the cost of the counted entries, by caller
}

// isRecent reports whether a keyed request is younger than promptRetry. That includes an entry without a time, which an older SDK may have
// listed a moment ago.
func isRecent(entry *store.Request) bool {
	return entry.Time == 0 || time.Since(time.Unix(int64(entry.Time), 0)) < promptRetry
}

// addKeys returns a new list of the listed and the added keyed requests, in which entries without a time get the current one. It drops
// entries beyond the budget for keys, at most dropsPerKey for each added one, and clears responses beyond the budget for their bytes. In
// both cases, a caller with too large a share loses first, and otherwise the oldest entry does. Servers' keys have their own limit.
func addKeys(listed, added []store.Request) []store.Request {
	keys := keyBudget{limit: maxKeys, floor: 16, ceiling: 4 * maxKeys, cost: userKeyCost}
	responses := keyBudget{
		limit: maxKeptResponses, floor: MaxKeptResponse,
		cost: func(entry *store.Request) int { return len(entry.Response) },
	}

	list := slices.Concat(listed, added)
	now := uint32(time.Now().Unix())
	for i := range list {
		list[i].Time = cmp.Or(list[i].Time, now)
	}

	list = dropOldServerKeys(list)
	keys.count(list)
	for range dropsPerKey * len(added) {
		i := keys.takeLoser(list)
		if i < 0 {
			break
		}
		list = slices.Delete(list, i, i+1)
	}

	responses.count(list)
	for i := responses.takeLoser(list); i >= 0; i = responses.takeLoser(list) {
		list[i].Response = nil
	}
	return list
}

func (b *keyBudget) count(list []store.Request) {
	b.shares = make(map[[8]byte]int)
	for i := range list {
		b.charge(&list[i], 1)
	}
}

func (b *keyBudget) charge(entry *store.Request, sign int) {
	b.total += sign * b.cost(entry)
	b.shares[entry.Caller] += sign * b.cost(entry)
}

// takeLoser returns the index of the keyed request to drop next, and subtracts it from the budget. That is the oldest entry, or the oldest
// of the caller with the largest share if that share is too large. takeLoser returns -1 if all entries can stay, because the total is
// within the limit, or because they are recent, evenly shared and within the ceiling.
func (b *keyBudget) takeLoser(list []store.Request) int {
	if b.total <= b.limit {
		return -1
	}

	largest := 0
	for _, share := range b.shares {
		largest = max(largest, share)
	}

	loser := slices.IndexFunc(list, func(entry store.Request) bool { return b.cost(&entry) > 0 })
	aboveCeiling := b.ceiling > 0 && b.total > b.ceiling
	switch allRecent := isRecent(&list[loser]); {
	case largest > b.limit/4, allRecent && (largest > b.floor || aboveCeiling):
		loser = slices.IndexFunc(list, func(entry store.Request) bool { return b.shares[entry.Caller] == largest && b.cost(&entry) > 0 })
	case allRecent && b.total <= b.ceiling:
		return -1
	}

	b.charge(&list[loser], -1)
	return loser
}
