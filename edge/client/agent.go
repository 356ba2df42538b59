package client

import (
	"context"
	"net/url"
	"strings"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// upgradeForAgent serves a plain WebSocket client at /agent/{room}?token=. It upgrades before it checks the URL, because
// browsers expose a close reason but hide an HTTP error.
func (hs *handshake) upgradeForAgent(ctx context.Context, escapedRoom, query string, raw []byte) {
	if _, ok := hs.switchProtocols(raw, false); !ok {
		return
	}
	hs.rd.Discard(len(raw))
	c := hs.newClient(wire.AgentTransport, sessionBufferSize)
	c.transport = &agentWS{legacyWS{webSocket: webSocket{c: c}}}
	params, _ := url.ParseQuery(query) // malformed parameters are skipped
	switch token, version := params.Get("token"), params.Get("backendVersion"); {
	case !hs.srv.cfg.URLTokens:
		c.Close(wire.CodeBadToken, "URL tokens are disabled; start the node with --url-tokens")
	case token == "":
		c.Close(wire.CodeBadToken, "The URL has no token; log in and append ?token=TOKEN")
	case len(version) > wire.MaxVersionText:
		c.Close(wire.CodeProtocol, wire.ErrBackendVersion.Error())
	default:
		hs.requestAgentRoom(token, escapedRoom)
		hs.request.BackendVersion = strings.Clone(version) // the session must not retain the whole query
	}
	hs.join(ctx)
}

// requestAgentRoom records the join request, or closes the client if the token or the room name is invalid.
func (hs *handshake) requestAgentRoom(token, escapedRoom string) {
	claims, ok := hs.authenticate([]byte(token))
	if !ok {
		return
	}
	name, err := url.PathUnescape(strings.TrimSuffix(escapedRoom, "/")) // Socket.IO appends a slash to its path
	if err != nil {
		hs.c.Close(wire.CodeBadRoomID, "The room name has an invalid escape; encode the name with encodeURIComponent")
		return
	}
	room, err := wire.RoomOf(claims.App, name)
	if err != nil {
		hs.c.Close(wire.CodeBadRoomID, err.Error())
		return
	}
	hs.c.room = name
	hs.requestRoom(claims, room, "agent")
	if name != room.String() {
		hs.request.RoomName = name
	}
}

// agentWS is like legacyWS, but preserves whether a message is text or binary. See [wire.AgentTransport].
type agentWS struct{ legacyWS }

func (t *agentWS) read(b []byte) (used, need int, ok bool) {
	return t.readMessages(b, int(t.c.maxMessage), t.handleMessage)
}

func (t *agentWS) handleMessage(text bool, payload []byte) bool {
	t.c.throttle.frames++
	if text {
		return t.c.forward(payload)
	}
	marked := append(append(pipe.TakeBuffer(len(payload)+1), payload...), wire.BinaryMarker)
	defer pipe.ReturnBuffer(marked)
	if size := cap(marked); size > sessionBufferSize { // forward can block, so large copies count against the memory budget
		t.c.pc.Charge(size)
		defer t.c.pc.Charge(-size)
	}
	return t.c.forward(marked)
}

func (t *agentWS) appendMessage(b, payload []byte, m *pipe.Shared, _ bool) []byte {
	op := ws.OpText
	payload, isBinary := wire.CutBinaryMarker(payload)
	if isBinary {
		op = ws.OpBinary
	}
	return t.c.w.Append(appendFrameHead(pipe.Grow(b, maxWSHeader), op, len(payload)), payload, m)
}
