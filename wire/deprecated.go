package wire

import (
	"errors"

	"github.com/trunkline-edge/trunkline/wire/unpack"
)

// This file holds the deprecated names from before release 0.2.0, and recognizes the handshakes of programs built with commit 06d001e9.

// StateID identifies a room.
//
// Deprecated: Use [RoomID].
type StateID = RoomID

// StreamID identifies an SDK client.
//
// Deprecated: Use [ClientID].
type StreamID = ClientID

// ErrStateID is returned by ParseStateID for invalid input.
//
// Deprecated: Use [ErrRoomID].
var ErrStateID = ErrRoomID

// ParseStateID parses a room ID.
//
// Deprecated: Use [ParseRoomID].
func ParseStateID(s string) (RoomID, error) { return ParseRoomID(s) }

const (
	// CodeStateNotFound is the close code 4000, for a room that was not found.
	//
	// Deprecated: Use [CodeRoomNotFound].
	CodeStateNotFound = CodeRoomNotFound
	// CodeNoInstance is the close code 4001, for an app without a connected backend.
	//
	// Deprecated: Use [CodeNoBackend].
	CodeNoInstance = CodeNoBackend
	// CodeBadStateID is the close code 4003, for an invalid room ID.
	//
	// Deprecated: Use [CodeBadRoomID].
	CodeBadStateID = CodeBadRoomID
	// MaxStoreID is the maximum size of a backend's name.
	//
	// Deprecated: Use [MaxBackendName].
	MaxStoreID = MaxBackendName
)

// Answer returns the response to a peer's Hello, with the highest common version and the common features, or ErrVersion.
//
// Deprecated: Use [Hello.Negotiate].
func (h Hello) Answer(theirs Hello) (Hello, error) { return h.Negotiate(theirs) }

// ErrOldSDK means that a Register or Connect frame has the layout of release 06d001e9, which has the same protocol version.
// The text is the close reason, so it must fit in MaxReason bytes.
var ErrOldSDK = errors.New("this program uses the protocol of Trunkline 06d001e9; rebuild with the current SDK")

// The layouts of the Register and Connect bodies in release 06d001e9: the number of fixed bytes, and of the fields that follow them.
const (
	oldRegisterFixed, oldRegisterFields = 28, 4
	oldConnectFixed, oldConnectFields   = 64, 2
)

// explainOldLayout returns an error that wraps both ErrOldSDK and err if the body p has exactly the given numbers of fixed bytes and
// of length-prefixed fields, as an old SDK's does. Otherwise it returns err.
func explainOldLayout(err error, p []byte, fixed, fields uint64) error {
	r := unpack.Reader{Rest: p}
	r.Take(fixed)
	for range fields {
		r.Field16()
	}
	if finish(&r) != nil {
		return err
	}
	return oldLayoutError{err}
}

type oldLayoutError struct{ cause error }

func (oldLayoutError) Error() string     { return ErrOldSDK.Error() }
func (e oldLayoutError) Unwrap() []error { return []error{ErrOldSDK, e.cause} }
