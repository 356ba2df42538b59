package wire

import (
	"encoding/binary"
	"errors"
)

// Magic is the prefix of an encoded Hello, and thus the first bytes of every native connection.
const Magic = "TRK1"

// HelloSize is the encoded size of a Hello, in bytes.
const HelloSize = len(Magic) + 6

// MinVersion and MaxVersion bound the native protocol versions that this package supports.
const (
	MinVersion = 1
	MaxVersion = 1
)

// Features is a set of optional protocol features. A connection uses a feature only if both ends offer it.
type Features uint32

// FeatureBackendVersion allows the field ConnectBody.BackendVersion.
const FeatureBackendVersion Features = 1

// FeatureRegion allows the field JoinBody.Region on a tunnel.
const FeatureRegion Features = 2

// FeatureLease makes a backend act only while it has a lease, which HeartbeatAck frames extend.
const FeatureLease Features = 4

// FeatureMoves allows the frames RoomStore and Handled on a tunnel.
const FeatureMoves Features = 8

// FeatureResume allows the frames that resend a backend's messages on a tunnel: Sequence, and Ack and Repeat to the backend. A
// client offers it if it drops a message that arrives on two connections.
const FeatureResume Features = 16

// SequenceStride separates the numberings of two sessions of one client, under FeatureResume. A backend starts a returning
// client's new session at a random multiple of it, so that the client's earlier count fits no message.
const SequenceStride = 1 << 24

// FeatureSave states that a backend saves a room's content before a move. Only the two ends of a tunnel add it to OurHello.
const FeatureSave Features = 32

// FeatureExistingApp asks the node to reject a backend unless the table already has its app, also if the node accepts unlisted
// apps. Only the two ends of a tunnel add it to OurHello.
const FeatureExistingApp Features = 64

// FeatureNodes allows the frame Nodes. The two ends add it to OurHello.
const FeatureNodes Features = 128

// MaxNodes is the largest number of addresses in a Nodes frame.
const MaxNodes = 16

// FeatureWaiting makes each Heartbeat from a node to its client carry a WaitReason as its size. A client that offers it must
// keep its connection after GoAway, until another node has accepted it. The two ends add it to OurHello.
const FeatureWaiting Features = 256

// FeatureRequests allows the field JoinBody.Request on a tunnel. Only the two ends of a tunnel add it to OurHello.
const FeatureRequests Features = 512

// FeatureLeave allows a probe before a registration, and states that a backend probes the next node after a GoAway with
// CodeTryLater. Only the two ends of a tunnel add it to OurHello.
const FeatureLeave Features = 1024

// Hello is the first message in each direction of a native connection. The dialer's Hello offers a range of versions and a
// set of features. The response holds the negotiated version and features.
type Hello struct {
	Min, Max uint8
	Features Features
}

var (
	// ErrMagic means that the peer uses another protocol.
	ErrMagic = errors.New("invalid native protocol handshake: connection must begin with TRK1")
	// ErrVersion means that two version ranges do not overlap.
	ErrVersion = errors.New("no common protocol version; upgrade the SDK or the node")
)

// OurHello returns the versions and features that this package supports.
func OurHello() Hello {
	return Hello{Min: MinVersion, Max: MaxVersion, Features: FeatureBackendVersion | FeatureRegion | FeatureLease | FeatureMoves | FeatureResume}
}

// AppendHello appends the encoded hello to dst.
func AppendHello(dst []byte, h Hello) []byte {
	dst = append(dst, Magic...)
	dst = append(dst, h.Min, h.Max)
	return binary.BigEndian.AppendUint32(dst, uint32(h.Features))
}

// ParseHello parses a Hello at the start of b. n is HelloSize, or 0 if b is incomplete. It returns ErrMagic as soon as b
// differs from Magic, and ErrVersion if the version range is empty or starts at 0.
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

// Negotiate returns the response to a peer's Hello. It selects the highest common version and the common features, or
// returns ErrVersion if there is no common version.
func (h Hello) Negotiate(theirs Hello) (Hello, error) {
	v := min(h.Max, theirs.Max)
	if v < h.Min || v < theirs.Min {
		return Hello{}, ErrVersion
	}
	return Hello{Min: v, Max: v, Features: h.Features & theirs.Features}, nil
}

// Check returns ErrVersion unless answer selects a single version within h's range and a subset of h's features.
func (h Hello) Check(answer Hello) error {
	if answer.Min != answer.Max || answer.Min < h.Min || answer.Min > h.Max || answer.Features&^h.Features != 0 {
		return ErrVersion
	}
	return nil
}
