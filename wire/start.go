package wire

import "encoding/binary"

// MaxNote is the size limit of the note that a room takes to its next backend after it has failed to start (see TraceNote). It exceeds the
// largest body of a create request.
const MaxNote = 32 << 20

// Backends is a list of backends in the user field of a Trace frame. Each ID takes 8 bytes.
type Backends []BackendID

// Append appends the list of backends to b, with each ID as a u64.
func (l Backends) Append(b []byte) []byte {
	for _, id := range l {
		b = binary.BigEndian.AppendUint64(b, uint64(id))
	}
	return b
}

// DecodeBackends parses a list of backend IDs of 8 bytes each. It ignores an incomplete ID at the end of b.
func DecodeBackends(b []byte) (l Backends) {
	for ; len(b) >= 8; b = b[8:] {
		l = append(l, BackendID(binary.BigEndian.Uint64(b)))
	}
	return l
}
