package wire

import "bytes"

// AgentTransport is the JoinBody.Transport of a plain WebSocket client at /agent/{room}. In both directions of such a
// session, a binary message has BinaryMarker appended, and a text message is unchanged.
const AgentTransport = "plain-websocket"

// BinaryMarker ends each binary message of an AgentTransport session. The byte never occurs in UTF-8 text.
const BinaryMarker = 0xff

// CutBinaryMarker returns payload without its trailing BinaryMarker, and reports whether the marker was present.
func CutBinaryMarker(payload []byte) (message []byte, isBinary bool) {
	return bytes.CutSuffix(payload, []byte{BinaryMarker})
}
