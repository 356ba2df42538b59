package wire

import "fmt"

// Type identifies the kind of a frame and determines its fields.
type Type uint8

// Frame types, which the package comment describes. Type 0 is invalid, so that a run of zeros never parses as a frame.
const (
	Open Type = 1 + iota
	Data
	Close
	Ack
	Repeat
	Stale
	Behind
	Accept
	Credit
	Broadcast
	NewRoom
	RoomAccept
	RoomRefuse
	RoomRelease
	RoomReleased
	NotOwner
	Heartbeat
	HeartbeatAck
	GoAway
	Register
	Registered
	Hold
	Connect
	Connected
	Gap
	Token
	Lost
	Pause
	RoomStore
	Handled
	Sequence
	Nodes
	Alarm
	Trace
	RoundTrip
	AckNow
	Finish
	Stall
	Grace
	Post
	Offer
	Fetch
	typeEnd
)

// Flags modify a frame. Decode rejects flags that are invalid for the frame's type.
type Flags uint8

// Frame flags. Except and ToUser are mutually exclusive. A Broadcast with neither flag goes to every session of the room.
const (
	More        Flags = 1 << iota // further fragments of this message follow
	Cont                          // this fragment continues a message
	Unreliable                    // the message may be dropped under congestion, and is never fragmented
	Resumed                       // the client of an Open or Connect had an earlier session
	Except                        // a Broadcast skips the session on Channel
	ToUser                        // a Broadcast reaches only the sessions of User
	WithCreator                   // a NewRoom has the address of its creator; it needs FeatureProcesses
)

// String returns the frame type's name in lower case, for metrics and logs, or "type_N" for an unknown type.
func (t Type) String() string {
	if t == 0 || t >= typeEnd {
		return fmt.Sprintf("type_%d", uint8(t))
	}
	return layouts[t].name
}
