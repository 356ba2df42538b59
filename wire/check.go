package wire

import "encoding/binary"

// With these kinds of Trace frames, an operator has a backend check its rooms during a rollout. They need no feature bit: a backend that
// supports them answers CheckPing before it reads the next frame, so the answer to a following heartbeat shows whether it does.
const (
	TraceAskCheck TraceKind = 32 // code is a Check, and index a number that the answer repeats
	TraceChecked  TraceKind = 33 // code is a CheckOutcome
)

// Check selects which test of a rollout a node asks a backend to run, in a TraceAskCheck frame.
type Check uint16

// The checks that a node can ask of a backend. A backend ignores any other.
const (
	// CheckPing only tests whether the backend supports checks. The answer is CheckedNothing, and its user field is empty or
	// begins with a byte of flags, such as PingDryRuns.
	CheckPing Check = 1 + iota
	// CheckSample asks for the IDs of up to MaxSample stored rooms, some of each kind. The answer CheckedStored has them in the frame's
	// user field, each as a u64.
	CheckSample
	// CheckRoom makes a backend that has the frame's room save and commit it, after the room's queued events. Any other backend does a dry
	// run: it runs load, some ticks and save on a copy of the last commit, with the epoch 0, and the copy has no outside effect. The user
	// field of the answer is a CheckedRoom.
	CheckRoom
	// CheckDryRun runs a copy of the frame's room as CheckRoom does, with the dryRun handler after load, and continues after a failure. A
	// backend that has the room runs the copy only if the room's kind has that handler, and otherwise answers CheckedRunning. The user
	// field of the answer is a DryRun.
	CheckDryRun
	// CheckFailures asks what has recently failed in the backend's rooms. The frame's user field is a u64, or empty for 0. The answer is
	// CheckedNothing, and its user field has the next FailedFunctions with a higher Number, as many as fit.
	CheckFailures
	// CheckDryRunOfRunning is CheckDryRun for a room that is running. The copy ticks only if the room's kind has the dryRun handler, because
	// a running game's tick may expect its sessions, or repeat the real room's effects.
	CheckDryRunOfRunning
)

// PingDryRuns is the flag in the answer to CheckPing that states that the backend answers every check. Without it, a rollout sends none.
const PingDryRuns = 1 << 0

// MaxSample is the largest number of room IDs in the answer to CheckSample.
const MaxSample = 64

// CheckOutcome tells the node how a backend's check has gone, such as whether it ran on a live room or on the store's copy.
type CheckOutcome uint16

// These outcomes say where a backend has found the room that it was to check, or what has hindered the check.
const (
	CheckedNothing    CheckOutcome = iota // the backend has no store, or the store lacks the room
	CheckedRunning                        // the room runs on the backend
	CheckedStored                         // the backend has read the store
	CheckedLeaving                        // the backend had the room, which has left or is about to
	CheckedUnreadable                     // the backend has failed to read the store
	CheckedRefused                        // like CheckedStored, but the copy's load has failed with a close code
	CheckedHindered                       // like CheckedStored, but the copy has failed after a fetch that no copy may make
)

// CheckedRoom is the result of a backend's check of one room (CheckRoom): the first handler that has failed, if any, and the room's name.
// It is encoded as that handler, in a u16, and then the name.
type CheckedRoom struct {
	Failed Handler // the first handler that has failed, or 0
	Name   string  // the room's name; empty if unknown
}

// Append appends the result of a room's check to dst: the handler that has failed as a u16, and then the room's name.
func (c CheckedRoom) Append(dst []byte) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(c.Failed)), c.Name...)
}

// DecodeCheckedRoom parses the result of CheckRoom: the failed handler and the room's name. It returns the zero value if b is too short.
func DecodeCheckedRoom(b []byte) CheckedRoom {
	if len(b) < 2 {
		return CheckedRoom{}
	}
	return CheckedRoom{Failed: Handler(binary.BigEndian.Uint16(b)), Name: string(b[2:])}
}

// AppendSample appends the answer to CheckSample to dst: the ID of each sampled room, as a u64.
func AppendSample(dst []byte, rooms []RoomID) []byte {
	for _, id := range rooms {
		dst = binary.BigEndian.AppendUint64(dst, uint64(id))
	}
	return dst
}

// DecodeSample returns the room IDs in the answer to CheckSample, 8 bytes each. It ignores an incomplete ID at the end.
func DecodeSample(b []byte) (rooms []RoomID) {
	for ; len(b) >= 8; b = b[8:] {
		rooms = append(rooms, RoomID(binary.BigEndian.Uint64(b)))
	}
	return rooms
}
