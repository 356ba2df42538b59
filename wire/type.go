package wire

import (
	"fmt"
	"math/bits"
)

// Type is the type of a frame.
type Type uint8

// The frame types. Type 0 is invalid, so zero bytes never parse as a frame.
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
	typeEnd
)

// Flags modify a frame. Decode rejects flags that are invalid for the frame's type.
type Flags uint8

// The flags. Except and ToUser are mutually exclusive. A Broadcast with neither goes to every session of the room.
const (
	More       Flags = 1 << iota // further fragments of this message follow
	Cont                         // this fragment continues a message
	Unreliable                   // may be dropped rather than delay others; never fragmented
	Resumed                      // Open, Connect: the client had a session before
	Except                       // Broadcast: everyone but the session on Channel
	ToUser                       // Broadcast: the sessions of User only
)

// field is a set of frame fields. Fields are encoded in the order of these constants.
type field uint16

const (
	fChannel field = 1 << iota // u32
	fSeq                       // u64
	fRoom                      // u64
	fEpoch                     // u64
	fOrigin                    // gen u32, conn 2 x u64
	fClient                    // 16 bytes
	fCode                      // u16
	fIndex                     // u64
	fSize                      // u32
	fUser                      // u16 length, bytes
	fPayload                   // the rest
	fReason                    // the rest, at most MaxReason
	fFirst                     // marks a first fragment, which carries Size
)

type layout struct {
	name   string
	fields field
	flags  Flags
}

var layouts = [typeEnd]layout{
	Open:         {"open", fChannel | fSeq | fRoom | fEpoch | fOrigin | fClient | fUser | fPayload, Resumed},
	Data:         {"data", fChannel | fSeq | fPayload, More | Cont | Unreliable},
	Close:        {"close", fChannel | fSeq | fCode | fReason, 0},
	Ack:          {"ack", fChannel | fSeq, 0},
	Repeat:       {"repeat", fChannel | fSeq, 0},
	Stale:        {"stale", fChannel | fIndex, 0},
	Behind:       {"behind", fChannel | fIndex, 0},
	Accept:       {"accept", fChannel, 0},
	Credit:       {"credit", fRoom | fSize, 0},
	Broadcast:    {"broadcast", fSeq | fRoom | fEpoch | fPayload, More | Cont | Unreliable | Except | ToUser},
	NewRoom:      {"new_room", fSeq | fRoom | fEpoch | fUser | fPayload, More | Cont},
	RoomAccept:   {"room_accept", fRoom | fEpoch, 0},
	RoomRefuse:   {"room_refuse", fRoom | fEpoch | fCode | fReason, 0},
	RoomRelease:  {"room_release", fRoom | fEpoch, 0},
	RoomReleased: {"room_released", fRoom | fEpoch, 0},
	NotOwner:     {"not_owner", fRoom | fEpoch, 0},
	Heartbeat:    {"heartbeat", fSeq | fIndex | fSize, 0},
	HeartbeatAck: {"heartbeat_ack", fSeq | fSize, 0},
	GoAway:       {"go_away", fCode | fReason, 0},
	Register:     {"register", fPayload, 0},
	Registered:   {"registered", fPayload, 0},
	Hold:         {"hold", fPayload, 0},
	Connect:      {"connect", fPayload, Resumed},
	Connected:    {"connected", fPayload, 0},
	Gap:          {"gap", fChannel | fSeq | fIndex, 0},
	Token:        {"token", fSize | fPayload, 0},
	Lost:         {"lost", fChannel | fSeq | fIndex, 0},
	Pause:        {"pause", fChannel, 0},
	RoomStore:    {"room_store", fRoom | fEpoch, 0},
	Handled:      {"handled", fRoom | fEpoch | fClient | fIndex | fUser, 0},
}

// fieldsOf returns the fields of a frame of this type with these flags.
func fieldsOf(t Type, flags Flags) (field, error) {
	if t == 0 || t >= typeEnd {
		return 0, ErrType
	}
	l := &layouts[t]
	fields := l.fields
	if flags == 0 {
		return fields, nil
	}
	if flags&^l.flags != 0 || flags&(Except|ToUser) == Except|ToUser ||
		flags&Unreliable != 0 && flags&(More|Cont) != 0 {
		return 0, ErrFlags
	}
	switch {
	case flags&Except != 0:
		fields |= fChannel
	case flags&ToUser != 0:
		fields |= fUser
	}
	if flags&(More|Cont) == More {
		fields |= fSize | fFirst
	}
	return fields, nil
}

// fixedSize lists the size of each field. For a user, it counts only the length prefix.
var fixedSize = [...]uint8{4, 8, 8, 8, 20, 16, 2, 8, 4, 2, 0, 0, 0}

// size returns the minimum encoded size of the fields.
func (f field) size() int {
	n := 0
	for ; f != 0; f &= f - 1 {
		n += int(fixedSize[bits.TrailingZeros16(uint16(f))])
	}
	return n
}

// String returns the type's name in lower case, for metrics and logs.
func (t Type) String() string {
	if t == 0 || t >= typeEnd {
		return fmt.Sprintf("type_%d", uint8(t))
	}
	return layouts[t].name
}
