package wire

import "encoding/binary"

// The kinds of Trace frames with which a room that fails to start tries another backend. They need FeatureProcesses.
//
// B sends a note in parts, and then TraceUnstarted. O passes the note, which it does not read, to the next backend, and then takes the
// room with NotOwner. If no backend is left, O answers TraceStays. The next backend thus gets the note before the room's row changes, so
// those parts have the epoch 0.
const (
	TraceNote             TraceKind = 15 + iota // user is the part of a note that begins at the offset index
	TraceUnstarted                              // no client has reached the room; it has tried the Backends in user for index milliseconds
	TraceStays                                  // the answer if the room does not move
	TraceStarted                                // the room has started in index milliseconds, after it failed on the Backends in user
	TraceStartedElsewhere                       // O passes that on to each of those backends, with the same index
)

// MaxNote limits the note of a room that has not started. It exceeds the largest body of a create.
const MaxNote = 32 << 20

// Backends is a list of backends in the user field of a Trace frame. Each ID takes 8 bytes.
type Backends []BackendID

// Append appends the encoded list to b.
func (l Backends) Append(b []byte) []byte {
	for _, id := range l {
		b = binary.BigEndian.AppendUint64(b, uint64(id))
	}
	return b
}

// DecodeBackends ignores an incomplete ID at the end of b.
func DecodeBackends(b []byte) (l Backends) {
	for ; len(b) >= 8; b = b[8:] {
		l = append(l, BackendID(binary.BigEndian.Uint64(b)))
	}
	return l
}
