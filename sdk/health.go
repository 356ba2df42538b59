package sdk

import "github.com/trunkline-edge/trunkline/wire"

// Health states whether a backend can serve rooms, for example while a server that it depends on is down.
type Health uint32

const (
	// Healthy is the initial state.
	Healthy Health = 0
	// Degraded makes the cluster place new rooms on other backends, if the app has any.
	Degraded Health = wire.LoadDegraded
	// Failed also moves the rooms with clients to healthy backends, if the app has any. A room without Handlers.Save loses its
	// content. A node of version 0.2.0 treats Failed like Degraded.
	Failed Health = wire.LoadFailed
)

// SetHealth sets the state that the backend reports with its heartbeats, in place of its load.
func (b *Backend) SetHealth(h Health) { b.health.Store(uint32(h)) }

// StopMessages prepares a backend for its exit. Running handlers finish, but Handlers.Message is never called again, and the
// backend becomes Degraded. The remaining messages stay unacknowledged, so the rooms' next backends receive them.
// A backend that queues work in its handlers can thus finish that work before it cancels the context of Run.
func (b *Backend) StopMessages() { b.messagesStopped.Store(true) }

// reportedHealth returns the state for the next heartbeat.
func (b *Backend) reportedHealth() Health {
	if b.messagesStopped.Load() {
		return Degraded
	}
	return Health(b.health.Load())
}
