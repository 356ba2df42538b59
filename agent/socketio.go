package agent

import (
	"bytes"
	"maps"
	"regexp"
	"slices"
	"sync"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// These are the prefixes of the Socket.IO packets that join a namespace, leave it, and refuse a join.
const (
	packetConnect      = "40"
	packetDisconnect   = "41"
	packetConnectError = "44"
)

// These limit the namespaces, CONNECT packets and pending acknowledgements that the agent tracks for one Socket.IO session. A session
// beyond them is closed with 1012 when its server restarts.
const (
	maxNamespaces    = 16
	maxConnectPacket = 8 << 10
	maxPendingAcks   = 256
	maxAckKey        = 256 // bytes of a namespace and an ID
)

// These patterns match a Socket.IO event that asks for an acknowledgement, and such an acknowledgement. They capture its namespace and
// ID, such as `/chat,7` in `451-/chat,7[]`.
var (
	eventWithAckID = regexp.MustCompile(`^4(?:2|5\d+-)((?:/[^,]*,)?\d+)`)
	ackWithID      = regexp.MustCompile(`^4(?:3|6\d+-)((?:/[^,]*,)?\d+)`)
)

var errReconnectSocketIO = &sdk.CloseError{Code: wire.CodeRestart, Reason: "The agent cannot restore the Socket.IO session; reconnect"}

// namespaces keeps the CONNECT packets of a Socket.IO client. A client sends them only once per connection, so the agent resends them to
// a restarted server. It also tracks what would make that impossible, such as unanswered acknowledgements or an unknown parser.
type namespaces struct {
	mu             sync.Mutex        // guards all fields
	connectPackets map[string][]byte // by namespace
	pendingAcks    map[string]bool   // server events that the client has not answered, by namespace and ID
	exceededLimits bool              // a packet was not recorded, so the session cannot be restored
	sawConnect     bool              // the client has sent a CONNECT packet
	unknownVariant bool              // the session uses another version or parser
	pendingReplies int               // resent CONNECT packets that the server has yet to answer
	rejoined       chan struct{}     // closed when pendingReplies reaches zero
}

// parsePacket returns the two-character type and the namespace of a Socket.IO packet such as `40/chat,{}`. The main namespace is empty,
// and both results are empty for a binary message.
func parsePacket(m message) (prefix string, namespace []byte) {
	if m.op != ws.OpText || len(m.data) < 2 {
		return "", nil
	}
	if rest, ok := bytes.CutPrefix(m.data[2:], []byte("/")); ok {
		namespace, _, _ = bytes.Cut(rest, []byte(","))
	}
	return string(m.data[:2]), namespace
}

// isEngineIOOpen reports whether m is the first message of a Socket.IO server of any version.
func isEngineIOOpen(m message) bool {
	return m.op == ws.OpText && bytes.HasPrefix(m.data, []byte("0{")) && bytes.Contains(m.data, []byte(`"pingInterval"`))
}

// usesOtherParser reports whether a client's message before its first CONNECT packet shows that the agent cannot read its packets.
// Such a message is binary, as with MessagePack, or an Engine.IO message without a Socket.IO packet type.
func usesOtherParser(m message) bool {
	return m.op != ws.OpText || len(m.data) > 1 && m.data[0] == '4' && (m.data[1] < '0' || m.data[1] > '6')
}

func (n *namespaces) markUnknown() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.unknownVariant = true
}

// canRejoin reports whether the agent can join the client's namespaces again on a restarted server. It cannot with an unknown variant of
// Socket.IO, or if engineIO, which is the URL's parameter EIO, is neither empty nor "4".
func (n *namespaces) canRejoin(engineIO string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.unknownVariant && (engineIO == "" || engineIO == "4")
}

func (n *namespaces) observeClient(m message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.sawConnect {
		n.sawConnect = m.op == ws.OpText && bytes.HasPrefix(m.data, []byte(packetConnect))
		n.unknownVariant = n.unknownVariant || usesOtherParser(m)
	}
	if match := ackWithID.FindSubmatch(m.data); match != nil && m.op == ws.OpText {
		delete(n.pendingAcks, string(match[1]))
	}

	switch prefix, namespace := parsePacket(m); {
	case prefix == packetDisconnect:
		delete(n.connectPackets, string(namespace))
	case prefix != packetConnect:
		return
	case len(m.data) > maxConnectPacket || len(n.connectPackets) == maxNamespaces:
		n.exceededLimits = true
	case n.connectPackets == nil:
		n.connectPackets = map[string][]byte{string(namespace): m.data}
	default:
		n.connectPackets[string(namespace)] = m.data
	}
}

func (n *namespaces) observeServer(m message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if match := eventWithAckID.FindSubmatch(m.data); match != nil && m.op == ws.OpText {
		n.expectAck(match[1])
	}

	prefix, namespace := parsePacket(m)
	if prefix == packetDisconnect || prefix == packetConnectError {
		delete(n.connectPackets, string(namespace))
	}
	if n.pendingReplies > 0 && (prefix == packetConnect || prefix == packetConnectError) {
		n.pendingReplies--
		if n.pendingReplies == 0 {
			close(n.rejoined)
		}
	}
}

// expectAck adds a server's event, by its namespace and ID, to those that the client must acknowledge. If the key is too long or too many
// are pending, it marks the session as impossible to restore instead. The caller holds n.mu.
func (n *namespaces) expectAck(key []byte) {
	switch {
	case len(key) > maxAckKey || len(n.pendingAcks) == maxPendingAcks:
		n.exceededLimits = true
	case n.pendingAcks == nil:
		n.pendingAcks = map[string]bool{string(key): true}
	default:
		n.pendingAcks[string(key)] = true
	}
}

// beginRejoin returns the client's CONNECT packets, to send first on a new connection. The caller must then wait until rejoined is closed
// by the server's replies, because Socket.IO disconnects a client that sends an event earlier. beginRejoin returns errReconnectSocketIO
// if the session has exceeded a limit, or the client still owes an acknowledgement.
func (n *namespaces) beginRejoin() (packets [][]byte, rejoined <-chan struct{}, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.exceededLimits || len(n.pendingAcks) > 0 { // a restarted server reuses acknowledgement IDs
		return nil, nil, errReconnectSocketIO
	}
	n.pendingReplies = len(n.connectPackets)
	n.rejoined = make(chan struct{})
	if n.pendingReplies == 0 {
		close(n.rejoined)
	}
	return slices.Collect(maps.Values(n.connectPackets)), n.rejoined, nil
}
