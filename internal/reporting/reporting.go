// Package reporting lets the agent send frames about its processes through its backend's tunnel. The hook passes through the context
// of Backend.Run, so that the SDK's API does not show it. The package has no goroutines.
package reporting

import (
	"context"

	"github.com/trunkline-edge/trunkline/wire"
)

// Frame is the content of a Trace frame of the kind wire.TraceProcess.
type Frame struct {
	News    wire.ProcessNews
	Room    wire.RoomID
	Epoch   wire.Epoch
	Process uint64 // a random number that identifies the process
	Body    string // at most wire.MaxUser bytes
}

// Send queues a frame on one tunnel. It does not block.
type Send func(Frame)

// Hook is called when the backend has a new tunnel to a node with wire.FeatureProcesses, and with nil when that tunnel has ended.
type Hook func(Send)

type hookKey struct{}

// WithHook returns a context for a backend that calls hook.
func WithHook(ctx context.Context, hook Hook) context.Context {
	return context.WithValue(ctx, hookKey{}, hook)
}

// HookOf returns the hook in a context, or nil.
func HookOf(ctx context.Context) Hook {
	hook, _ := ctx.Value(hookKey{}).(Hook)
	return hook
}

// Stop ends a room's process, if it has one. It does not block.
type Stop func(wire.RoomID)

type stopKey struct{}

// WithStop returns a context for a backend that calls stop when an operator has closed a room. Unless stop is nil, the backend also
// releases no room by itself, because the agent must first stop the room's process.
func WithStop(ctx context.Context, stop Stop) context.Context {
	return context.WithValue(ctx, stopKey{}, stop)
}

// StopOf returns the Stop in a context, or nil.
func StopOf(ctx context.Context) Stop {
	stop, _ := ctx.Value(stopKey{}).(Stop)
	return stop
}
