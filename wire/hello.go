package wire

import (
	"encoding/binary"
	"errors"
)

// Magic begins every native connection.
const Magic = "TRK1"

// HelloSize is the encoded size of a Hello, in bytes.
const HelloSize = len(Magic) + 6

// Versions of the native protocol that this package supports.
const (
	MinVersion = 1
	MaxVersion = 1
)

// Features is a set of optional protocol features. A connection uses those that both ends offer. None is defined yet.
type Features uint32

// Hello starts each direction of a native connection. The dialer offers its versions and features, and the response contains
// the chosen ones.
type Hello struct {
	Min, Max uint8
	Features Features
}

var (
	// ErrMagic means that the peer uses another protocol.
	ErrMagic = errors.New("connection does not begin with TRK1")
	// ErrVersion means that two version ranges do not overlap.
	ErrVersion = errors.New("no common protocol version")
)

// OurHello returns the versions and features that this package supports.
func OurHello() Hello { return Hello{Min: MinVersion, Max: MaxVersion} }

// AppendHello appends the encoded hello to dst.
func AppendHello(dst []byte, h Hello) []byte {
	dst = append(dst, Magic...)
	dst = append(dst, h.Min, h.Max)
	return binary.BigEndian.AppendUint32(dst, uint32(h.Features))
}

// ParseHello parses a Hello at the start of b. n is HelloSize, or 0 if b is incomplete. It returns ErrMagic at the first
// wrong byte, and ErrVersion if the range is empty or starts at 0.
func ParseHello(b []byte) (h Hello, n int, err error) {
	k := min(len(b), len(Magic))
	if string(b[:k]) != Magic[:k] {
		return Hello{}, 0, ErrMagic
	}
	if len(b) < HelloSize {
		return Hello{}, 0, nil
	}
	h = Hello{Min: b[4], Max: b[5], Features: Features(binary.BigEndian.Uint32(b[6:]))}
	if h.Min == 0 || h.Min > h.Max {
		return Hello{}, 0, ErrVersion
	}
	return h, HelloSize, nil
}

// Answer returns the response to theirs, with the highest common version and the common features. It returns ErrVersion if
// the ranges do not overlap.
func (h Hello) Answer(theirs Hello) (Hello, error) {
	v := min(h.Max, theirs.Max)
	if v < h.Min || v < theirs.Min {
		return Hello{}, ErrVersion
	}
	return Hello{Min: v, Max: v, Features: h.Features & theirs.Features}, nil
}

// Check verifies that answer selects one version and only features that h offered.
func (h Hello) Check(answer Hello) error {
	if answer.Min != answer.Max || answer.Min < h.Min || answer.Min > h.Max || answer.Features&^h.Features != 0 {
		return ErrVersion
	}
	return nil
}
