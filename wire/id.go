package wire

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"
)

// AppID identifies an app by the SHA-256 of its first secret. Its text form is 64 lowercase hex digits.
type AppID [32]byte

// ErrAppID is returned by ParseAppID for invalid input.
var ErrAppID = errors.New("app ID must be 64 hex digits")

// Hash returns the ID's first 8 bytes as a 64-bit hash. They suffice, because the ID is itself a SHA-256 sum.
func (id AppID) Hash() uint64 { return binary.BigEndian.Uint64(id[:]) }

// ParseAppID parses an app ID of 64 hex digits, or returns ErrAppID. It accepts uppercase digits, so compare IDs and not their texts.
func ParseAppID(s string) (AppID, error) {
	var id AppID
	if len(s) != 2*len(id) {
		return AppID{}, ErrAppID
	}
	if _, err := hex.Decode(id[:], []byte(s)); err != nil {
		return AppID{}, ErrAppID
	}
	return id, nil
}

// AppIDOf returns the SHA-256 of secret. For an app's first secret, the result is the app's ID.
func AppIDOf(secret string) AppID { return sha256.Sum256([]byte(secret)) }

// String returns the ID as 64 lowercase hex digits.
func (a AppID) String() string { return hex.EncodeToString(a[:]) }

// IsZero reports whether the ID is unset.
func (a AppID) IsZero() bool { return a == AppID{} }

// RoomID identifies a room, such as a match or a document, within its app.
type RoomID uint64

// ErrRoomID is returned by ParseRoomID for invalid input.
var ErrRoomID = errors.New("room ID must be a 64-bit number in base 36")

// MaxRoomName is the maximum size in bytes of a room name or a zero-padded room ID.
const MaxRoomName = 64

// ErrRoomName is returned by RoomOf for an invalid name.
var ErrRoomName = errors.New("room name must be 1 to 64 bytes of UTF-8")

// RoomOf returns the ID of the named room, or ErrRoomName. A name that is a canonical base-36 ID maps to that ID. Any other
// name is hashed with the app ID.
func RoomOf(app AppID, name string) (RoomID, error) {
	if err := checkRoomName(name); err != nil {
		return 0, err
	}
	if id, err := ParseRoomID(name); err == nil && id.String() == name {
		return id, nil
	}
	sum := sha256.Sum256(append(app[:], name...))
	return RoomID(binary.BigEndian.Uint64(sum[:])), nil
}

func checkRoomName[S ~string | ~[]byte](name S) error {
	if len(name) == 0 || len(name) > MaxRoomName || !utf8.ValidString(string(name)) {
		return ErrRoomName
	}
	return nil
}

// ParseRoomID parses a case-insensitive base-36 room ID of up to 64 characters, including leading zeros. It returns
// ErrRoomID for any other input.
func ParseRoomID(s string) (RoomID, error) {
	v, err := strconv.ParseUint(s, 36, 64)
	if err != nil || len(s) > MaxRoomName {
		return 0, ErrRoomID
	}
	return RoomID(v), nil
}

// String returns the room ID's canonical form: lowercase base 36 without leading zeros.
func (s RoomID) String() string { return strconv.FormatUint(uint64(s), 36) }

// Append appends the room ID to dst as text, in lowercase base 36 without leading zeros.
func (s RoomID) Append(dst []byte) []byte { return strconv.AppendUint(dst, uint64(s), 36) }

// LeaseID identifies a node lease by the index of the log entry that opened it. IDs are never reused.
type LeaseID uint64

// BackendID identifies a backend by the index of the log entry that registered it. IDs are never reused.
type BackendID uint64

// Gen is a backend's generation. It starts at 1 and increases each time the backend reconnects.
type Gen uint32

// Epoch identifies one assignment of a room to a backend. The upper 24 bits are the cluster generation, and the lower 40 are
// the log index. Later assignments compare greater.
type Epoch uint64

const (
	epochIndexBits  = 40
	maxEpochIndex   = 1<<epochIndexBits - 1
	maxEpochCluster = 1<<24 - 1
)

// MakeEpoch returns the epoch with a cluster generation in its upper 24 bits and a log index in its lower 40. It panics if either value is
// too large. At 1,000 entries per second, the index would overflow after about 35 years.
func MakeEpoch(generation uint32, index uint64) Epoch {
	if generation > maxEpochCluster || index > maxEpochIndex {
		panic(fmt.Sprintf("wire: epoch overflow: generation %d must fit in 24 bits and index %d in 40 bits", generation, index))
	}
	return Epoch(uint64(generation)<<epochIndexBits | index)
}

// Generation returns the epoch's upper 24 bits: the cluster generation in which the room was assigned.
func (e Epoch) Generation() uint32 { return uint32(e >> epochIndexBits) }

// Index returns the epoch's lower 40 bits: the log index at which the room was assigned.
func (e Epoch) Index() uint64 { return uint64(e) & maxEpochIndex }

// ConnID identifies a session across the cluster. Node is the lease of the node that accepted the client, and Seq is a
// counter on that node. IDs are never reused.
type ConnID struct {
	Node LeaseID
	Seq  uint64
}

// ClientID is a random 128-bit ID that an SDK client keeps across reconnects. Messages are numbered per ClientID.
type ClientID [16]byte

// String returns the ID as 32 lowercase hex digits.
func (s ClientID) String() string { return hex.EncodeToString(s[:]) }
