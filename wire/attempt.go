package wire

import (
	"math"
	"slices"
)

// attemptRoom marks the Held entry that carries the number of a registration. Nodes of version 0.1.0 reject a longer
// RegisterBody, but treat this entry as a room that the backend has lost. The entry's epoch has generation 0, so no room has it.
const attemptRoom = RoomID(math.MaxUint64)

// WithAttempt returns held and an entry with the number of the registration. An attempt of 0 adds no entry.
func WithAttempt(held []Held, attempt Gen) []Held {
	if attempt == 0 {
		return held
	}
	return append(slices.Clip(held), Held{attemptRoom, Epoch(attempt)})
}

// CutAttempt reverses WithAttempt.
func CutAttempt(held []Held) (rooms []Held, attempt Gen) {
	if last := len(held) - 1; last >= 0 && held[last].Room == attemptRoom && held[last].Epoch <= math.MaxUint32 {
		return held[:last], Gen(held[last].Epoch)
	}
	return held, 0
}
