package sdk

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// These limit the age and the number of the failures that a backend can list for a rollout.
const (
	failureLogTTL     = 10 * time.Minute
	maxLoggedFailures = 512
)

// failureLog lists what has recently failed in a backend's rooms, for a rollout. It has one entry for each room and handler. When it is
// full, the handlers share its space evenly. It is safe for concurrent use. sdk/js/backend/room/failure-log.js is its twin.
type failureLog struct {
	mu         sync.Mutex
	entries    []loggedFailure // least recent failure first; guarded by mu, like lastNumber
	lastNumber uint64
}

type loggedFailure struct {
	wire.FailedFunction
	at time.Time
}

func (l *failureLog) add(room wire.RoomID, name string, handler wire.Handler) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire()

	i := slices.IndexFunc(l.entries, func(e loggedFailure) bool { return e.Room == room && e.Handler == handler })
	if i < 0 && len(l.entries) == maxLoggedFailures {
		i = l.chooseEvicted(handler)
	}

	entry := loggedFailure{wire.FailedFunction{Room: room, Name: name, Handler: handler}, time.Now()}
	if i >= 0 && l.entries[i].Handler == handler {
		// A replacement inherits the number, so that a reader reaches the end of the list however many rooms keep failing.
		entry.Number = l.entries[i].Number
	} else {
		l.lastNumber++
		entry.Number = l.lastNumber
	}
	if i >= 0 {
		l.entries = slices.Delete(l.entries, i, i+1)
	}
	l.entries = append(l.entries, entry)
}

// chooseEvicted returns the index of the oldest entry of the handler with the most entries, or of own if that already has its share.
func (l *failureLog) chooseEvicted(own wire.Handler) int {
	counts := map[wire.Handler]int{}
	largest := own
	for _, e := range l.entries {
		counts[e.Handler]++
		if counts[e.Handler] > counts[largest] {
			largest = e.Handler
		}
	}
	if counts[own]+1 >= counts[largest] {
		largest = own
	}
	return slices.IndexFunc(l.entries, func(e loggedFailure) bool { return e.Handler == largest })
}

// after returns the entries whose Number exceeds number, in order.
func (l *failureLog) after(number uint64) (failures []wire.FailedFunction) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire()
	for _, e := range l.entries {
		if e.Number > number {
			e.AgeMillis = uint32(time.Since(e.at).Milliseconds())
			failures = append(failures, e.FailedFunction)
		}
	}
	slices.SortFunc(failures, func(a, b wire.FailedFunction) int { return cmp.Compare(a.Number, b.Number) })
	return failures
}

func (l *failureLog) expire() {
	for len(l.entries) > 0 && time.Since(l.entries[0].at) >= failureLogTTL {
		l.entries = l.entries[1:]
	}
}

// logFailure adds a failure of the room to the list that a rollout reads.
func (env *roomEnv) logFailure(handler wire.Handler) {
	env.b.failureLog.add(env.id, cmp.Or(env.name.get(), env.name.firstOffer()), handler)
}
