// Package agenthooks is what an agent that runs a process for each room needs from the SDK beyond its API. Hooks passes through the
// context of Backend.Run, and each room's Start through the context of that room, so that the API shows neither. The package has no
// goroutines.
package agenthooks

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// Hooks are the functions of the agent that its backend calls. All must be set, and none may block. A backend with Hooks releases no
// room by itself, because the agent must first stop the room's process.
type Hooks struct {
	// SetTunnel gives the agent the function that sends its reports, whenever the backend has a new tunnel to a node with
	// wire.FeatureProcesses. It is called with nil when that tunnel has ended.
	SetTunnel func(Send)
	// StopProcess is the hook that tells the agent to stop the process of a room that an operator has closed.
	StopProcess func(wire.RoomID)
	// StartedElsewhere is called when another backend has started a room that this one gave up with Start.Fail. took is the duration of
	// that start.
	StartedElsewhere func(room wire.RoomID, took time.Duration)
}

// Send queues a report about a room's process on the backend's tunnel. It does not block.
type Send func(Report)

// Report is an agent's news about a room's process. The backend sends it to its node as a tunnel.ProcessReport.
type Report struct {
	News    wire.ProcessNews
	Room    wire.RoomID
	Epoch   wire.Epoch
	Process uint64 // a random number that identifies the process
	Body    string // at most wire.MaxUser bytes
}

type hooksKey struct{}

// With returns a copy of ctx that carries hooks, so that a backend that runs with it calls them. hooks may be nil.
func With(ctx context.Context, hooks *Hooks) context.Context {
	return context.WithValue(ctx, hooksKey{}, hooks)
}

// Of returns the hooks in a context, or nil.
func Of(ctx context.Context) *Hooks {
	hooks, _ := ctx.Value(hooksKey{}).(*Hooks)
	return hooks
}
