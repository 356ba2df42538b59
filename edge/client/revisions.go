package client

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/internal/websocket"
	"github.com/trunkline-edge/trunkline/wire"
	"github.com/trunkline-edge/trunkline/wire/hathora"
)

// revisionDJoinAck is the empty binary message that confirms a join in revision D.
var revisionDJoinAck = websocket.AppendHeader(nil, ws.OpBinary, 0)

// upgrade selects the protocol from the URL, upgrades the connection to a WebSocket, and adds the client to its room.
func (hs *handshake) upgrade(ctx context.Context, h *http1.Request, raw []byte) {
	r, app, room := findRoute(h.Path)
	if path, ok := bytes.CutPrefix(h.Path, []byte(hs.srv.cfg.PathPrefix)); ok && r == routeNone {
		r, app, room = findRoute(path)
	}
	echo := r == routeRoom && room == "ws" && len(h.Query) == 0
	var claims Claims
	switch {
	case r == routeNone && hs.srv.isTunnelPath(h.Path):
		hs.upgradeForTunnel(h, raw)
		return
	case r == routeNone:
		hs.countFailure("not_found")
		hs.rejectHTTP(http.StatusNotFound, "not_found", "")
		return
	case r == routeAgent:
		hs.upgradeForAgent(ctx, room, h, raw)
		return
	case r == routeRoom && !echo:
		var ok bool
		if claims, ok = hs.verifyURLToken(h.Query); !ok {
			return
		}
		app = claims.App
	}
	var protocol string
	if r == routeConnect {
		protocol = subprotocol
	}
	extension := acceptDeflate(hs.srv.settingsOf(app), h)
	isNative, ok := hs.switchProtocols(raw, protocol, extension)
	if !ok {
		return
	}
	isBrowser := h.Get("Origin") != nil
	hs.rd.Discard(len(raw)) // recycles the buffer that h points into
	c := hs.newClient("websocket", sessionBufferSize)
	c.app, c.maxMessage = app, hathora.MaxConnect
	t := &legacyWS{webSocket: webSocket{c: c}}
	t.decoder.deflate = extension != ""
	c.transport = t
	if isNative {
		n := newNative(c)
		n.ws = &t.webSocket
		c.transport = n
	}
	switch {
	case hs.srv.apps.IsFull(app): // browsers hide the status of a rejected upgrade, so send a close code
		hs.rejectAppFull(hs.srv.apps.ReasonFull())
	case isNative:
	case echo: // Hathora clients measure latency at /ws
		hs.reportRTT(hs.pc.RTT())
		hs.onMessage = hs.echo
	case r == routeConnect:
		// Only browsers, which send an Origin header, are pinged. The WebSocket libraries of old game engines would pass
		// pings to the application.
		c.keepAliveOnly, t.joinAck = !isBrowser, revisionDJoinAck
		hs.onMessage = hs.handleRevisionD
	case r == routeApp:
		hs.onMessage = func(text bool, payload []byte) bool { return hs.handleRevisionABC(ctx, t, text, payload) }
	default: // the URL has both the token and the room
		admitted, ok := hs.admit(claims, nil)
		if ok {
			hs.requestRoomText(admitted, room, "e")
		}
	}
	hs.join(ctx)
}

// verifyURLToken verifies the token in the URL of a revision E client. It rejects an invalid token before the WebSocket
// upgrade, as Hathora's server-sdk 1.1.0 does.
func (hs *handshake) verifyURLToken(query []byte) (claims Claims, ok bool) {
	token, ok := tokenFromQuery(query)
	if !ok || !hs.srv.cfg.URLTokens {
		hs.rejectURLToken("The URL has no token, or URL tokens are disabled.")
		return claims, false
	}
	claims, err := hs.srv.admitter.Verify([]byte(token))
	switch {
	case errors.Is(err, ErrKeysOutdated):
		hs.countFailure(wire.CodeTryLater.String())
		hs.rejectHTTP(http.StatusServiceUnavailable, "not_ready", "The node cannot verify the token yet. Try again.")
		hs.recordRejection(wire.CodeTryLater, "The node may lack the token's signing key")
	case err != nil:
		hs.rejectURLToken("The token is invalid or expired. Log in again.")
	}
	return claims, err == nil
}

func (hs *handshake) rejectURLToken(message string) {
	hs.countFailure("bad_token")
	hs.rejectHTTP(http.StatusUnauthorized, "invalid_token", message)
	hs.recordRejection(wire.CodeBadToken, "The URL has no valid token")
}

// echo sends a message back to a client that is measuring latency. Such a client never joins, so the handshake timeout
// eventually closes its connection.
func (hs *handshake) echo(text bool, payload []byte) bool {
	op := ws.OpBinary
	if text {
		op = ws.OpText
	}
	hs.c.queue(func(b []byte) []byte { return appendMessage(b, op, payload) })
	hs.c.repliesNeedFlush = true
	return true
}

// handleRevisionD handles the first message of revision D, a JSON object with a room ID and a token.
func (hs *handshake) handleRevisionD(_ bool, payload []byte) bool {
	first, err := hathora.ParseConnect(payload)
	if err != nil {
		return hs.rejectMalformed(err)
	}
	admitted, ok := hs.authenticate([]byte(first.Token))
	return ok && hs.requestRoomText(admitted, first.State, "d")
}

// handleRevisionABC handles the first message of revisions A, B and C, which share the path /{appID}.
func (hs *handshake) handleRevisionABC(ctx context.Context, t *legacyWS, text bool, payload []byte) bool {
	f, err := hathora.ParseFirstMessage(text, payload)
	// Detect Hathora's findMatch request. Its first byte is the token length, whereas valid requests start with 0 or 1.
	if err != nil && !text && len(payload) > 0 && payload[0] > 1 {
		hs.c.Close(wire.CodeProtocol, "Trunkline has no matchmaker: create a room or join one")
		return false
	}
	if err != nil {
		return hs.rejectMalformed(err)
	}
	admitted, ok := hs.authenticate(f.Token)
	switch {
	case !ok:
		return false
	case f.Revision == 'A': // the second message is a room ID, or the data for a new room
		hs.onMessage = func(text bool, payload []byte) bool {
			if text {
				return hs.requestRoomText(admitted, string(payload), "a")
			}
			return hs.createRoom(ctx, t, admitted, payload, "a")
		}
		return true
	case f.Create:
		return hs.createRoom(ctx, t, admitted, nil, "b")
	}
	return hs.requestRoom(admitted, f.State, strings.ToLower(string(f.Revision)))
}

// rejectMalformed closes the connection after an invalid first message. It reports hathora.ErrTooBig as CodeBadToken,
// because only an oversized token causes that error.
func (hs *handshake) rejectMalformed(err error) bool {
	if errors.Is(err, hathora.ErrTooBig) {
		hs.c.rejectToken(entrance.ErrTokenSize)
	} else {
		hs.c.Close(wire.CodeProtocol, "Malformed first message")
	}
	return false
}

// createRoom creates a room for a client of revision A or B, and records a request to join the new room.
func (hs *handshake) createRoom(ctx context.Context, t *legacyWS, admitted entrance.Admission, data []byte, revision string) bool {
	if refusal := admitted.CheckCreate(); refusal != nil {
		hs.c.refuse(refusal)
		return false
	}
	if hs.refuseNewcomer() {
		return false
	}
	hs.srv.halfOpen.Remove(hs)
	hs.c.Waiting()
	room, refusal := hs.srv.deps.Router.Create(ctx, CreateRequest{App: admitted.App, User: admitted.User, Data: data, Addr: hs.addr})
	if refusal != nil {
		hs.c.Close(refusal.Code, refusal.Reason)
		return false
	}
	t.joinAck = appendMessage(nil, ws.OpText, room.String())
	return hs.requestRoom(admitted, room, revision)
}

// subprotocol is the WebSocket subprotocol of native clients.
const subprotocol = "trunkline.v1"

// route classifies the URL of an upgrade request.
type route uint8

const (
	routeNone    route = iota // unknown path
	routeApp                  // /{appID}: revision A, B or C, depending on the first message
	routeConnect              // /connect/{appID}: revision D or native, depending on the subprotocol
	routeRoom                 // /{room}?token=: revision E
	routeAgent                // /agent/{room}?token=: a plain WebSocket client
)

// findRoute classifies the path of an upgrade request. It sets app for routeApp and routeConnect. For routeRoom and
// routeAgent it sets room, which the caller must validate.
func findRoute(path []byte) (r route, app wire.AppID, room string) {
	segment, ok := bytes.CutPrefix(path, []byte("/"))
	if !ok {
		return routeNone, app, ""
	}
	if id, ok := bytes.CutPrefix(segment, []byte("connect/")); ok {
		app, err := wire.ParseAppID(string(id))
		if err != nil {
			return routeNone, app, ""
		}
		return routeConnect, app, ""
	}
	if name, ok := bytes.CutPrefix(segment, []byte("agent/")); ok {
		return routeAgent, app, string(name)
	}
	if bytes.IndexByte(segment, '/') >= 0 {
		return routeNone, app, ""
	}
	if app, err := wire.ParseAppID(string(segment)); err == nil {
		return routeApp, app, ""
	}
	return routeRoom, app, string(segment)
}

// tokenFromQuery extracts the token from a query as Hathora's server-sdk 1.1.0 does. The query must contain "token=" exactly
// once, and the rest of the query is the token.
func tokenFromQuery(query []byte) (token string, ok bool) {
	q := string(query)
	if strings.Count(q, "token=") != 1 {
		return "", false
	}
	_, token, _ = strings.Cut(q, "token=")
	return token, token != ""
}
