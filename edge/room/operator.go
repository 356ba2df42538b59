package room

import (
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has what an operator does to clients: it lists and disconnects sessions, and looks up bans.

// sessionsOf returns a snapshot of a room's sessions. Callers use the snapshot to call entrance.Out.Info, which may make a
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
func (g *Registry) ListSessions(key Key) (list []entrance.SessionInfo) {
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

// CloseRoom closes a room's sessions, requests and waiting joins on this node with wire.CodeRoomClosed, and returns the number of sessions.
func (g *Registry) CloseRoom(key Key) (closed int) {
	if r := g.Find(key); r != nil {
		r.Update(func() {
			closed = len(r.sessions)
			r.CloseAll(Refusal(wire.CodeRoomClosed))
		})
	}
	return closed
}

// CheckBan returns the refusal for a banned user, whose text has the ban's reason and its end, or nil if the user may use the app.
func (g *Registry) CheckBan(app wire.AppID, user string) *entrance.Refusal {
	ban, banned := g.env.Table.ActiveBan(app, user, time.Now().Unix())
	if !banned {
		return nil
	}
	reason := wire.CodeBanned.Reason()
	if ban.Reason != "" {
		reason += ": " + ban.Reason
	}
	expires := time.Unix(ban.Expires, 0).UTC().Format(time.RFC3339)
	return &entrance.Refusal{Code: wire.CodeBanned, Reason: reason + "; try again after " + expires}
}
