// Package stepping lets package sdktest run a backend's game loops tick by tick, commit its posts without delay, and list them. The hooks
// pass through the context of Backend.Run, so that the SDK's API does not show them. The package has no goroutines.
package stepping

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// Loop is a game loop of Room.Every that a test steps by hand, in place of a timer. It has the loop's context, interval and step function.
type Loop struct {
	// Context ends when the loop is stopped, or its room begins to leave.
	Context context.Context
	// Interval is the time that one tick of the loop stands for. It is positive.
	Interval time.Duration
	// Step runs one tick between the room's handlers, as if exactly Interval had passed, and waits for it. It runs none after Context ends.
	Step func()
}

// Driver is a test's function that receives each new loop of a room, and steps it in place of a timer. room is a *sdk.Room.
type Driver func(room any, loop Loop)

type driverKey struct{}

// WithDriver returns a context that carries driver. The loops of a backend that runs with it tick only when the driver steps them.
func WithDriver(ctx context.Context, driver Driver) context.Context {
	return context.WithValue(ctx, driverKey{}, driver)
}

// DriverOf returns the driver in a context, or nil.
func DriverOf(ctx context.Context) Driver {
	driver, _ := ctx.Value(driverKey{}).(Driver)
	return driver
}

// PostWatcher is a test's function that sees each committed post before it is sent, and again after each load of its sender.
type PostWatcher func(sender wire.RoomID, post store.Post)

type watcherKey struct{}

// WithPostWatcher returns a context that carries watcher.
func WithPostWatcher(ctx context.Context, watcher PostWatcher) context.Context {
	return context.WithValue(ctx, watcherKey{}, watcher)
}

// PostWatcherOf returns the watcher in a context, or nil.
func PostWatcherOf(ctx context.Context) PostWatcher {
	watcher, _ := ctx.Value(watcherKey{}).(PostWatcher)
	return watcher
}

// HurryPosts is a function that makes each of a backend's rooms with unsent posts commit at once, and returns the number of those rooms.
type HurryPosts func() (rooms int)

type hurryKey struct{}

// WithHurry returns a context that carries the pointer to. A backend that runs with it stores its HurryPosts there before it attaches.
func WithHurry(ctx context.Context, to *HurryPosts) context.Context {
	return context.WithValue(ctx, hurryKey{}, to)
}

// OfferHurry stores hurry in the variable that was passed to WithHurry. It does nothing unless ctx comes from WithHurry.
func OfferHurry(ctx context.Context, hurry HurryPosts) {
	if to, wanted := ctx.Value(hurryKey{}).(*HurryPosts); wanted {
		*to = hurry
	}
}
