package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"unicode/utf8"
)

// Sizes and limits of native frames, in bytes unless noted. A payload longer than MaxFragment is split into several frames.
const (
	MaxFragment = 32 << 10 // maximum payload of one frame
	MaxFrame    = 34 << 10 // maximum size of a frame, including its length prefix
	MaxDatagram = 1_100    // maximum size of a datagram frame, chosen to fit the minimum IPv6 MTU
	MaxMessage  = 16 << 20 // maximum size of a reassembled message; nodes and apps set lower limits
	MaxUser     = 1 << 10  // maximum size of a user ID
	MaxReason   = 123      // maximum size of a close reason, as in WebSocket
	MaxToken    = 8 << 10
	headerSize  = 4 + bodyStart    // size of the length prefix, type and flags
	bodyStart   = 2                // a frame's fields start after its type and flags
	heldSize    = 16               // encoded size of a Held
	maxHolds    = MaxFragment / 16 // maximum number of rooms in one Hold frame
)

// Decode and SplitFrame return these errors for a malformed or oversized frame. The caller must then close the connection.
var (
	ErrShort    = errors.New("frame is truncated")
	ErrTrailing = errors.New("frame has trailing bytes")
	ErrType     = errors.New("frame has an unknown type")
	ErrFlags    = errors.New("frame has invalid flags for its type")
	ErrTooBig   = errors.New("frame or field exceeds its size limit")
	ErrField    = errors.New("frame has an invalid field value")
)

// Frame is a frame of the native protocol. Type and Flags determine which fields are encoded (see the package comment).
// AppendFrame ignores the other fields, and Decode zeroes them. After Decode, User and Payload alias the input.
type Frame struct {
	Type    Type
	Flags   Flags
	Channel uint32 // identifies a session; 0 means the connection itself, or a client's only session
	Seq     uint64 // sequence number; Broadcast and NewRoom use it only to match fragments
	Room    RoomID
	Epoch   Epoch
	Gen     Gen
	Conn    ConnID
	Client  ClientID
	Code    Code
	Index   uint64 // meaning depends on Type; see the package comment
	Size    uint32 // total message size in a first fragment; otherwise depends on Type
	User    []byte // at most MaxUser bytes
	Payload []byte // at most MaxFragment bytes, or MaxRegionalPostPayload; holds the reason in Close, RoomRefuse and GoAway
}

// AppendFrame appends the encoded frame to dst, and truncates a reason to MaxReason. It allocates only to grow dst. It
// panics if the type or flags are invalid, or if Payload or User is too long.
func AppendFrame(dst []byte, f *Frame) []byte {
	fields, err := fieldsOf(f.Type, f.Flags)
	if err != nil {
		panic(fmt.Sprintf("wire: encode frame of type %d with flags %#x: %v", f.Type, f.Flags, err))
	}

	payload := f.Payload
	if fields&fReason != 0 {
		payload = ClipReason(payload)
	}
	if len(payload) > f.Type.maxPayload() || len(f.User) > MaxUser {
		panic(fmt.Sprintf("wire: %v frame is too large: payload has %d bytes (limit %d), user ID has %d (limit %d)",
			f.Type, len(payload), f.Type.maxPayload(), len(f.User), MaxUser))
	}

	start := len(dst)
	dst = append(dst, 0, 0, 0, 0, byte(f.Type), byte(f.Flags))
	dst = appendFields(dst, f, fields)
	if fields&(fPayload|fReason) != 0 {
		dst = append(dst, payload...)
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

func appendFields(dst []byte, f *Frame, fields fieldSet) []byte {
	be := binary.BigEndian
	if fields&fChannel != 0 {
		dst = be.AppendUint32(dst, f.Channel)
	}
	if fields&fSeq != 0 {
		dst = be.AppendUint64(dst, f.Seq)
	}
	if fields&fRoom != 0 {
		dst = be.AppendUint64(dst, uint64(f.Room))
	}
	if fields&fEpoch != 0 {
		dst = be.AppendUint64(dst, uint64(f.Epoch))
	}
	if fields&fOrigin != 0 {
		dst = be.AppendUint32(dst, uint32(f.Gen))
		dst = be.AppendUint64(dst, uint64(f.Conn.Node))
		dst = be.AppendUint64(dst, f.Conn.Seq)
	}
	if fields&fClient != 0 {
		dst = append(dst, f.Client[:]...)
	}
	if fields&fCode != 0 {
		dst = be.AppendUint16(dst, uint16(f.Code))
	}
	if fields&fIndex != 0 {
		dst = be.AppendUint64(dst, f.Index)
	}
	if fields&fSize != 0 {
		dst = be.AppendUint32(dst, f.Size)
	}
	if fields&fUser != 0 {
		dst = be.AppendUint16(dst, uint16(len(f.User)))
		dst = append(dst, f.User...)
	}
	return dst
}

// DecodeFirst decodes the first frame in b into f, and returns its size, or 0 if the frame is incomplete. It fails for an invalid frame.
func (f *Frame) DecodeFirst(b []byte) (n int, err error) {
	body, n, err := SplitFrame(b, MaxFrame)
	if n == 0 {
		return 0, err
	}
	return n, f.Decode(body)
}

// Decode parses a frame body returned by SplitFrame into f, and fails for an invalid type, flag, size or field. It does not allocate, so
// User and Payload alias body.
func (f *Frame) Decode(body []byte) error {
	if len(body) < bodyStart {
		return ErrShort
	}
	if len(body) > MaxFrame-4 {
		return ErrTooBig
	}

	t, flags := Type(body[0]), Flags(body[1])
	fields, err := fieldsOf(t, flags)
	if err != nil {
		return err
	}

	*f = Frame{Type: t, Flags: flags}
	rest := body[bodyStart:]
	if len(rest) < fields.minSize() {
		return ErrShort
	}

	rest = f.decodeFields(rest, fields)
	if fields&fUser != 0 {
		rest, err = f.decodeUser(rest)
		if err != nil {
			return err
		}
	}
	return f.decodePayload(rest, fields)
}

// decodeFields reads the fixed-size fields that are in the set from b into f, and returns the rest of b. The caller must ensure that b has
// at least fields.minSize() bytes.
func (f *Frame) decodeFields(b []byte, fields fieldSet) []byte {
	be := binary.BigEndian
	if fields&fChannel != 0 {
		f.Channel, b = be.Uint32(b), b[4:]
	}
	if fields&fSeq != 0 {
		f.Seq, b = be.Uint64(b), b[8:]
	}
	if fields&fRoom != 0 {
		f.Room, b = RoomID(be.Uint64(b)), b[8:]
	}
	if fields&fEpoch != 0 {
		f.Epoch, b = Epoch(be.Uint64(b)), b[8:]
	}
	if fields&fOrigin != 0 {
		f.Gen, b = Gen(be.Uint32(b)), b[4:]
		f.Conn.Node, b = LeaseID(be.Uint64(b)), b[8:]
		f.Conn.Seq, b = be.Uint64(b), b[8:]
	}
	if fields&fClient != 0 {
		f.Client, b = ClientID(b[:16]), b[16:]
	}
	if fields&fCode != 0 {
		f.Code, b = Code(be.Uint16(b)), b[2:]
	}
	if fields&fIndex != 0 {
		f.Index, b = be.Uint64(b), b[8:]
	}
	if fields&fSize != 0 {
		f.Size, b = be.Uint32(b), b[4:]
	}
	return b
}

func (f *Frame) decodeUser(b []byte) ([]byte, error) {
	n := int(binary.BigEndian.Uint16(b))
	b = b[2:]
	switch {
	case n > MaxUser:
		return nil, ErrTooBig
	case n > len(b):
		return nil, ErrShort
	}
	f.User = b[:n:n]
	return b[n:], nil
}

func (f *Frame) decodePayload(b []byte, fields fieldSet) error {
	switch {
	case fields&fReason != 0:
		if len(b) > MaxReason {
			return ErrTooBig
		}
	case fields&fPayload != 0:
		if len(b) > f.Type.maxPayload() {
			return ErrTooBig
		}
	case len(b) > 0:
		return ErrTrailing
	}

	if fields&fFirst != 0 && (f.Size > MaxMessage || uint64(f.Size) <= uint64(len(b))) {
		return ErrField
	}
	f.Payload = b[:len(b):len(b)]
	return nil
}

// SplitFrame returns the body and total length of the first frame in b. The length is 0 if the frame is incomplete. If the
// length prefix is out of range, SplitFrame returns ErrTooBig or ErrShort without waiting for the body. The size limit is
// the smaller of max and MaxFrame.
func SplitFrame(b []byte, max int) (body []byte, n int, err error) {
	if len(b) < 4 {
		return nil, 0, nil
	}

	size := binary.BigEndian.Uint32(b)
	if size < bodyStart {
		return nil, 0, ErrShort
	}
	if uint64(size)+4 > uint64(min(max, MaxFrame)) {
		return nil, 0, ErrTooBig
	}

	n = int(size) + 4
	if n > len(b) {
		return nil, 0, nil
	}
	return b[4:n:n], n, nil
}

// ClipReason truncates a reason to MaxReason bytes, at a UTF-8 character boundary.
func ClipReason[S ~string | ~[]byte](s S) S {
	if len(s) <= MaxReason {
		return s
	}
	n := MaxReason
	for n > MaxReason-utf8.UTFMax && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// fieldSet is a bit mask of frame fields. Fields are encoded in the order of the constants below.
type fieldSet uint16

const (
	fChannel fieldSet = 1 << iota // u32
	fSeq                          // u64
	fRoom                         // u64
	fEpoch                        // u64
	fOrigin                       // gen u32, conn 2 x u64
	fClient                       // 16 bytes
	fCode                         // u16
	fIndex                        // u64
	fSize                         // u32
	fUser                         // has a u16 length prefix
	fPayload                      // extends to the end of the frame
	fReason                       // extends to the end of the frame, up to MaxReason bytes
	fFirst                        // marks a first fragment, which carries Size
)

type layout struct {
	name   string
	fields fieldSet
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
	NewRoom:      {"new_room", fSeq | fRoom | fEpoch | fUser | fPayload, More | Cont | WithCreator},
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
	Sequence:     {"sequence", fChannel | fSeq | fIndex, 0},
	Nodes:        {"nodes", fPayload, 0},
	Alarm:        {"alarm", fRoom | fEpoch | fIndex | fSize | fReason, 0},
	Trace:        {"trace", fRoom | fEpoch | fClient | fCode | fIndex | fSize | fUser, 0},
	RoundTrip:    {"round_trip", fChannel | fSize, 0},
	AckNow:       {"ack_now", fChannel | fSeq, 0},
	Finish:       {"finish", fIndex | fSize, 0},
	Stall:        {"stall", fRoom | fEpoch | fSize | fReason, 0},
	Grace:        {"grace", fSize, 0},
	Post:         {"post", fSeq | fRoom | fEpoch | fPayload, 0},
	Offer:        {"offer", fPayload, 0},
	Fetch:        {"fetch", fSeq | fIndex | fSize | fPayload, 0},
}

func (t Type) maxPayload() int {
	if t == Post {
		return MaxRegionalPostPayload
	}
	return MaxFragment
}

// fieldsOf returns the set of fields that a frame with the given type and flags encodes. It returns ErrType for an unknown type, and
// ErrFlags for flags that the type does not allow or that exclude each other.
func fieldsOf(t Type, flags Flags) (fieldSet, error) {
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
	case flags&WithCreator != 0:
		fields |= fClient | fCode
	}
	if flags&(More|Cont) == More {
		fields |= fSize | fFirst
	}
	return fields, nil
}

// fixedSize lists the encoded size of each field, indexed by bit position. For fUser, it counts only the length prefix.
var fixedSize = [...]uint8{4, 8, 8, 8, 20, 16, 2, 8, 4, 2, 0, 0, 0}

func (f fieldSet) minSize() int {
	n := 0
	for ; f != 0; f &= f - 1 {
		n += int(fixedSize[bits.TrailingZeros16(uint16(f))])
	}
	return n
}
