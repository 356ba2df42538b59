package wire

import "bytes"

// AgentTransport is the JoinBody.Transport of a plain WebSocket client. In both directions of such a session, unless its
// ResponseHead lacks ResponseMarked, a binary message has BinaryMarker appended, and a text message is unchanged.
const AgentTransport = "plain-websocket"

// BinaryMarker ends each binary message of an AgentTransport session. The byte never occurs in UTF-8 text.
const BinaryMarker = 0xff

// CutBinaryMarker returns payload without its trailing BinaryMarker, and reports whether the marker was present.
func CutBinaryMarker(payload []byte) (message []byte, isBinary bool) {
	return bytes.CutSuffix(payload, []byte{BinaryMarker})
}

// AgentControlVersion is the JoinBody.Version of an AgentTransport session whose node understands control messages.
// The agent then begins the session with AgentHello. A node sends the agent no control message until it has received that hello.
const AgentControlVersion = "agent-control-1"

// controlMarker ends each control message of an AgentTransport session. The byte never occurs in UTF-8 text.
const controlMarker = 0xfe

// maxControlPayload is the most bytes in a control message's payload, which is the limit of a WebSocket control frame.
const maxControlPayload = 125

// AgentControl is the kind of a control message between a client's node and the agent. The message consists of a payload, the
// kind and the byte 0xFE.
type AgentControl uint8

// The kinds of control messages. All but the hello have their WebSocket opcodes. Pings and pongs travel as unreliable messages.
const (
	AgentHello AgentControl = 1 // the payload is one AgentMode
	AgentClose AgentControl = 8 // the payload is that of the client's close frame; see CodeCloseReply
	AgentPing  AgentControl = 9
	AgentPong  AgentControl = 10
)

// AgentMode states whether an agent's clients stay connected or have to reconnect after the agent restarts. It is 0 for an agent that
// sends no AgentHello.
type AgentMode uint8

// An agent sends AgentKeeps if its clients stay connected when it restarts, and AgentReconnects if they must reconnect. The agent's flag
// --on-restart chooses, but an agent for Socket.IO always sends AgentReconnects.
const (
	AgentKeeps AgentMode = 1 + iota
	AgentReconnects
)

// AppendAgentControl appends a control message to dst: the payload, the kind and the byte 0xFE.
func AppendAgentControl(dst []byte, kind AgentControl, payload []byte) []byte {
	return append(append(dst, payload...), byte(kind), controlMarker)
}

// CutAgentControl returns the kind and the payload of a control message. The kind is 0 for any other message.
func CutAgentControl(message []byte) (kind AgentControl, payload []byte) {
	n := len(message) - 2
	if n < 0 || n > maxControlPayload || message[n+1] != controlMarker {
		return 0, nil
	}
	kind = AgentControl(message[n])
	if kind == AgentClose || kind == AgentPing || kind == AgentPong || kind == AgentHello && n == 1 {
		return kind, message[:n]
	}
	return 0, nil
}

// These codes describe how an AgentTransport client has ended its connection. No WebSocket close frame carries them.
const (
	// CodeNoStatus stands for a close frame without a code, in both directions.
	CodeNoStatus Code = 1005
	// CodeLost tells the agent that the connection ended without a close frame. Unlike CodeAbnormal, it ends the session at once.
	CodeLost Code = 999
	// CodeCloseReply is the close code with which the agent replies to AgentClose, once its server has closed too. It shares its
	// released value with CodeNoRequests, which only rejects a session that the backend has not accepted.
	CodeCloseReply Code = 997
)
