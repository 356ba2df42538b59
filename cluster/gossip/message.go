package gossip

import (
	"encoding/binary"
	"errors"

	"github.com/trunkline-edge/trunkline/wire"
)

// Load is what a backend has reported to its owner node: its utilization in thousandths and its number of sessions, with its ID.
type Load struct {
	Backend  wire.BackendID
	Permille uint32 // utilization in thousandths of the backend's capacity
	Sessions uint64
}

// message is sent directly from one node to another, with either backend loads or the announcement that the sender is leaving. Loads are
// sent every second, so the format is compact:
//
//	u8 version | u8 kind | u8 length | sender's name | loads, each as three uvarints
type message struct {
	kind  byte
	name  string
	loads []Load
}

const (
	messageVersion = 1
	kindLoads      = 1
	kindLeaving    = 2

	maxMessage  = 1200 // small enough to fit in one packet at common MTUs
	maxLoadSize = 2*binary.MaxVarintLen64 + binary.MaxVarintLen32
)

var errInvalidMessage = errors.New("invalid gossip message")

func appendHeader(dst []byte, kind byte, name string) []byte {
	return append(append(dst, messageVersion, kind, byte(len(name))), name...)
}

// appendLoads appends one message with as many loads as fit. It returns the extended buffer and the remaining loads.
func appendLoads(dst []byte, name string, loads []Load) ([]byte, []Load) {
	dst = appendHeader(dst, kindLoads, name)
	for len(loads) > 0 && len(dst)+maxLoadSize <= maxMessage {
		l := loads[0]
		dst = binary.AppendUvarint(dst, uint64(l.Backend))
		dst = binary.AppendUvarint(dst, uint64(l.Permille))
		dst = binary.AppendUvarint(dst, l.Sessions)
		loads = loads[1:]
	}
	return dst, loads
}

func parseMessage(b []byte) (message, error) {
	if len(b) < 3 || len(b) > maxMessage || b[0] != messageVersion {
		return message{}, errInvalidMessage
	}
	kind := b[1]
	nameLen := int(b[2])
	b = b[3:]
	if nameLen == 0 || nameLen > min(len(b), maxName) {
		return message{}, errInvalidMessage
	}

	m := message{kind: kind, name: string(b[:nameLen])}
	b = b[nameLen:]
	if kind != kindLoads && (kind != kindLeaving || len(b) > 0) {
		return message{}, errInvalidMessage
	}

	for len(b) > 0 {
		load, rest, ok := cutLoad(b)
		if !ok {
			return message{}, errInvalidMessage
		}
		m.loads = append(m.loads, load)
		b = rest
	}
	return m, nil
}

func cutLoad(b []byte) (l Load, rest []byte, ok bool) {
	var values [3]uint64
	for i := range values {
		v, n := binary.Uvarint(b)
		if n <= 0 || n > 1 && b[n-1] == 0 { // only the shortest encoding is valid
			return Load{}, nil, false
		}
		values[i], b = v, b[n:]
	}
	if values[1] > 1<<32-1 {
		return Load{}, nil, false
	}
	return Load{wire.BackendID(values[0]), uint32(values[1]), values[2]}, b, true
}
