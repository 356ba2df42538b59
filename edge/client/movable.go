package client

import "github.com/trunkline-edge/trunkline/wire"

// Mover is a Session that may be able to continue at another node.
type Mover interface {
	// IsMovable reports whether the backend has the session, and would resume it without loss. See wire.Movable.
	IsMovable() bool
}

// answerHeartbeat returns the reply to a native client's heartbeat. A draining node calls no session movable, so that no client
// settles there.
func (c *client) answerHeartbeat(heartbeat *wire.Frame) wire.Frame {
	reply := wire.Frame{Type: wire.HeartbeatAck, Seq: heartbeat.Seq}
	if heartbeat.Size != wire.Movable || c.srv.isDraining() {
		return reply
	}
	if session, ok := c.session.(Mover); ok && session.IsMovable() {
		reply.Size = wire.Movable
	}
	return reply
}
