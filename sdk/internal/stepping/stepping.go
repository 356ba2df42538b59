// Package stepping lets package sdktest run a backend's game loops tick by tick, and hurry its posts, without the SDK's API showing
// either. The package has no goroutines.
package stepping

import (
	"context"
	"time"
)

// Loop is one call of Room.Every that has no timer.
type Loop struct {
	// Context ends when the loop is stopped, or its room begins to leave.
	Context context.Context
	// Interval is positive.
	Interval time.Duration
	// Step runs one tick of exactly the interval between the room's handlers, and waits for it. It runs none after Context has ended.
	Step func()
}

// Driver takes over each new loop of a room, which is a *sdk.Room.
type Driver func(room any, loop Loop)

type driverKey struct{}

// WithDriver returns a context for a backend whose loops run only when the driver steps them.
func WithDriver(ctx context.Context, driver Driver) context.Context {
	return context.WithValue(ctx, driverKey{}, driver)
}

// DriverOf returns the driver in a context, or nil.
func DriverOf(ctx context.Context) Driver {
	driver, _ := ctx.Value(driverKey{}).(Driver)
	return driver
}

// HurryPosts makes each room of a *sdk.Backend that has unsent posts commit at once, and returns their number. Package sdk sets it.
var HurryPosts func(backend any) (rooms int)
