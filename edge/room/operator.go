package room

import (
	"slices"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/wire"
)

// sessionsOf returns a snapshot of a room's sessions. Callers use the snapshot to call client.Out.Info, which may make a
// system call, without the room's lock.
func (g *Registry) sessionsOf(key Key) []*Session {
	r := g.Find(key)
	if r == nil {
		return nil
	}
	r.Lock()
	defer r.Unlock()
	return slices.Clone(r.sessions)
}

// ListSessions describes a room's sessions on this node.
func (g *Registry) ListSessions(key Key) (list []client.SessionInfo) {
	for _, s := range g.sessionsOf(key) {
		list = append(list, s.out.Info())
	}
	return list
}

// DisconnectSession closes one session with wire.CodeDisconnected, and reports whether the room had the session.
func (g *Registry) DisconnectSession(key Key, sessionID uint64) bool {
	for _, s := range g.sessionsOf(key) {
		if s.out.Info().ID == sessionID {
			s.room.Update(func() { s.Close(wire.CodeDisconnected, wire.CodeDisconnected.Reason()) })
			return true
		}
	}
	return false
}

// CloseRoom closes a room's sessions and waiting joins with wire.CodeRoomClosed, and returns the number of sessions.
func (g *Registry) CloseRoom(key Key) (closed int) {
	if r := g.Find(key); r != nil {
		r.Update(func() {
			closed = len(r.sessions)
			r.CloseAll(Refusal(wire.CodeRoomClosed))
		})
	}
	return closed
}
