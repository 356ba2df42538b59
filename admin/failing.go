package admin

import "time"

// RoomFailure says which step of a room fails (its load, its commit or a handler), and when it last did. The error's text stays on the
// backend, because it may hold game data.
type RoomFailure struct {
	// Step is StepLoad, StepCommit, or a handler that keeps failing, by its name in the JavaScript SDK, such as "every" or "save".
	// If the room keeps running despite the failures, Step equals Function.
	Step string    `json:"step"`
	Time time.Time `json:"time"` // of the last failure
	// Function is the function or handler that keeps throwing, such as "match.view", if the backend has named one.
	Function string `json:"function,omitempty"`
	// Unawaited means that Function returns, and only promises that it does not await are rejected.
	Unawaited bool `json:"unawaited,omitempty"`
}

// These are the values of RoomFailure.Step for a failed load and for failed commits. The store may be at fault for both.
const (
	StepLoad   = "load"   // the last attempt to load the room has failed
	StepCommit = "commit" // the store keeps rejecting the room's commits
)
