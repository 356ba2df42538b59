package admin

import "time"

// RoomActivity is what a backend has measured in one of its rooms.
type RoomActivity struct {
	Ticks *RoomTicks `json:"ticks,omitempty"` // nil without a game loop
	// SurvivedErrors counts the handler failures after which the room kept running, since the backend loaded the room. Any other
	// failure is recorded in an [Assignment].
	SurvivedErrors uint64    `json:"survivedErrors"`
	LastHandler    string    `json:"lastHandler,omitempty"` // of the last such failure, like Assignment.FailedHandler
	LastErrorAt    time.Time `json:"lastErrorAt,omitzero"`
}

// RoomTicks describes the last few seconds of a room's game loop, or of its fastest one.
type RoomTicks struct {
	IntervalMillis float64  `json:"intervalMillis"`       // what the room has asked for
	PerSecond      *float64 `json:"perSecond,omitempty"`  // nil until the first tick is due
	BusyMillis     *float64 `json:"busyMillis,omitempty"` // the mean time that a tick took; nil before the first one
}
