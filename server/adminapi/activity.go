package adminapi

import (
	"math"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/wire"
)

// describeActivity returns nil for nil.
func describeActivity(a *wire.Activity, now time.Time) *admin.RoomActivity {
	if a == nil {
		return nil
	}
	out := &admin.RoomActivity{SurvivedErrors: a.Errors}
	if a.Errors > 0 {
		out.LastHandler = a.LastHandler.String()
		out.LastErrorAt = now.Add(-a.SinceLast).UTC()
	}
	if a.Interval == 0 {
		return out
	}
	round := func(value float64) *float64 { return new(math.Round(1000*value) / 1000) }
	out.Ticks = &admin.RoomTicks{IntervalMillis: millis(a.Interval)}
	if a.Span > 0 {
		out.Ticks.PerSecond = round(float64(a.Ticks) / a.Span.Seconds())
	}
	if a.Ticks > 0 {
		out.Ticks.BusyMillis = round(millis(a.Busy) / float64(a.Ticks))
	}
	return out
}
