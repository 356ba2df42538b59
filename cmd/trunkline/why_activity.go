package main

import (
	"cmp"
	"fmt"
	"io"

	"github.com/trunkline-edge/trunkline/admin"
)

// writeActivity prints a room's tick rate and time per tick, its dropped messages, and the number of errors that it has survived, with the
// last one's handler and time. It writes nothing if a is nil.
func writeActivity(t io.Writer, a *admin.RoomActivity) {
	if a == nil {
		return
	}
	if ticks := a.Ticks; ticks != nil && ticks.PerSecond != nil && ticks.BusyMillis != nil {
		writeRow(t, fmt.Sprintf("Its tick rate is %.1f a second, with an interval of %.1f ms. A tick takes %.1f ms.",
			*ticks.PerSecond, ticks.IntervalMillis, *ticks.BusyMillis))
	}
	if a.DroppedMessages > 0 {
		writeRow(t, fmt.Sprintf("Frames and other unreliable messages dropped since it was loaded: %d. The last was at %s. "+
			"Its backend's tunnel was congested, so send less or add bandwidth.", a.DroppedMessages, formatTime(a.LastDropAt)))
	}
	if a.SurvivedErrors > 0 {
		writeRow(t, fmt.Sprintf("Errors that it has survived since it was loaded: %d. The last was in its handler %q at %s. See the backend's log.",
			a.SurvivedErrors, cmp.Or(a.LastFunction, a.LastHandler), formatTime(a.LastErrorAt)))
	}
}
