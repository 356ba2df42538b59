package room

import "github.com/trunkline-edge/trunkline/wire"

// IsMovable implements client.Mover. It takes the room's lock, so that a gap which the backend's count has revealed is queued
// before the answer.
func (s *Session) IsMovable() (movable bool) {
	s.room.Update(func() {
		runs := s.room.outage.Told() == wire.NotWaiting
		movable = runs && s.closeReason == nil && s.accepted && s.toClient.IsInStep()
	})
	return movable
}
