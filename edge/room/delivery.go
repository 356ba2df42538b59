package room

import "github.com/trunkline-edge/trunkline/internal/delivery"

// This file passes the events of paths and clients to a session's two state machines.

func (s *Session) clientKind() delivery.Client {
	if s.usesSDK {
		return delivery.SDK
	}
	return delivery.Plain
}

// acks reports whether the row's backend confirms sessions and messages. Without that, no session resumes and nothing is resent.
func (r Row) acks() bool { return r.Native }

func (r Row) backendKind() delivery.Backend {
	if r.acks() {
		return delivery.Native
	}
	return delivery.Legacy
}

// ResendToBackend resends the client's messages, starting at sequence number first.
func (s *Session) ResendToBackend(first uint64) { s.applyToBackend(s.toBackend.Rewind(first)) }

// PathLost records that the session's path to a peer has ended.
func (s *Session) PathLost(how delivery.Loss) {
	if !s.agent.isUpgrading() {
		_, count := s.toBackend.InFlight()
		s.room.env.Stats.Unacked.Add(count)
		s.toClient.RouteLost(how)
	}
	s.Pause()
}

// OwnerChanged is called when the session opens on a peer that did not have its previous channel.
func (s *Session) OwnerChanged() { s.toClient.OwnerChanged() }

// ChannelReady is called when the session's channel to a peer starts to carry messages.
func (s *Session) ChannelReady() {
	s.Resume()
	s.applyToClient(s.toClient.ChannelReady())
}

// Gap is called when the backend or the owner node reports that the client may have missed messages.
func (s *Session) Gap() { s.applyToClient(s.toClient.Missed()) }

// sweepsPerQuestion spaces the heartbeats that ask an SDK client for an acknowledgement. Each costs as much as a message and its
// reply, and frees less than 32 KiB.
const sweepsPerQuestion = 4

// Sweep acknowledges the messages of a quiet session, so that the backend can free them.
func (s *Session) Sweep() {
	switch s.sweeps++; {
	case s.usesSDK && s.sweeps%sweepsPerQuestion != 1:
	case !s.toClient.Tick():
	case s.usesSDK:
		_ = s.out.Heartbeat()
	default:
		s.Received(s.toClient.Delivered())
	}
}

// Received forwards a client's acknowledgement to the backend.
func (s *Session) Received(seq uint64) {
	if !s.toClient.TakesAcks() {
		return
	}
	s.room.Update(func() {
		if s.closeReason == nil && s.toClient.Acked(seq) == delivery.Send {
			s.channel.Ack(seq)
			s.leaveFlushToReader()
		}
	})
}

// leaveFlushToReader lets an acknowledgement share the write of the reader's turn. Only an SDK client's reader calls Received.
// It needs the permit, because mustWaitForLease takes a pending flush as proof of one.
func (s *Session) leaveFlushToReader() {
	r := s.room
	if s.usesSDK && len(r.flushes) == 1 && (s.unflushed == r.flushes[0] || s.unflushed == nil && r.permit.Held()) {
		s.unflushed = r.flushes[0]
		r.flushes = nil
	}
}
