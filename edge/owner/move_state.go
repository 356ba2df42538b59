package owner

// moveState is the progress of one move. It is a pure state machine, without a lock or a clock.
//
//	draining --> saving --> forcing --> released --> ended
//	               '-----------------------^
//
// A move on command begins with draining. A move after a failure begins with saving, so its messages wait at once. A move that is
// canceled goes from any state before released straight to ended.
//
// Invariants:
//   - A move is decided once: it is either released or canceled.
//   - No message reaches the backend from saving until the end, except for the rest of an upload.
type moveState uint8

const (
	moveDraining moveState = iota // new sessions wait, and other nodes forward their last messages
	moveSaving                    // all messages wait, and the backend may release the room
	moveForcing                   // the backend has been told to drop the room, and has yet to confirm that
	moveReleased                  // the backend has given up the room, which is frozen until the table has its next assignment
	moveEnded                     // the sessions continue on whichever backend has the room
)

type moveEvent uint8

const (
	saveAsked     moveEvent = iota // the node sends SaveRoom
	forceBegun                     // the node stops waiting for the save
	roomReleased                   // the backend has released or dropped the room
	moveCanceled                   // a step has failed
	transferEnded                  // the table has the transfer, or a release instead
)

// next returns the state after an event. If the event is not possible in s, it returns s.
func (s moveState) next(event moveEvent) moveState {
	switch {
	case event == saveAsked && s == moveDraining:
		return moveSaving
	case event == forceBegun && s == moveSaving:
		return moveForcing
	case event == roomReleased && s.awaitsBackend():
		return moveReleased
	case event == moveCanceled && !s.isDecided(), event == transferEnded && s == moveReleased:
		return moveEnded
	}
	return s
}

// pausesMessages reports whether the messages of open sessions must wait.
func (s moveState) pausesMessages() bool { return s != moveDraining && s != moveEnded }

// awaitsBackend reports whether the move waits for the backend to give up the room, so that the backend's answers belong to the move.
func (s moveState) awaitsBackend() bool { return s == moveSaving || s == moveForcing }

// isDecided reports whether the move can no longer be canceled.
func (s moveState) isDecided() bool { return s == moveReleased || s == moveEnded }
