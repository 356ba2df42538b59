package client

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/wire"
	"github.com/trunkline-edge/trunkline/wire/hathora"
)

// joinedD is how revision D confirms a join: one empty binary message.
var joinedD = appendFrameHead(nil, ws.OpBinary, 0)

// upgrade detects the revision of a WebSocket client by the URL, and continues with it.
func (hs *handshake) upgrade(ctx context.Context, h *head, raw []byte) {
	r, app, room := findRoute(h.path)
	echo := r == routeRoom && room == "ws" && len(h.query) == 0
	var who Verified
	switch {
	case r == routeNone:
		hs.fail("not_found")
		hs.answer(http.StatusNotFound, "not_found", "")
		return
	case r == routeRoom && !echo:
		var ok bool
		if who, ok = hs.urlToken(h.query); !ok {
			return
		}
		app = who.App
	}
	origin := h.origin
	isNative, ok := hs.switchProtocols(raw, r == routeConnect)
	if !ok {
		return
	}
	hs.rd.Discard(len(raw))
	c := hs.newClient("websocket", sessionBuffer)
	c.app, c.max = app, hathora.MaxConnect
	t := &legacyWS{webSocket: webSocket{c: c}}
	c.t = t
	if isNative {
		n := newNative(c)
		n.ws = &t.webSocket
		c.t = n
	}
	switch {
	case hs.srv.appFull(app): // browsers hide the status of a refused upgrade from the page, so the client gets a code
		hs.full()
	case isNative:
	case echo: // Hathora's clients measure round trips there
		hs.measured(hs.pc.RTT())
		hs.first = hs.echo
	case r == routeConnect:
		// Old engines' WebSocket libraries hand pings to the application; browsers do not.
		c.quiet, t.ack = !origin, joinedD
		hs.first = hs.firstD
	case r == routeApp:
		hs.first = func(text bool, payload []byte) bool { return hs.firstABC(ctx, t, text, payload) }
	case hs.admits(who):
		hs.askText(who, room, "e") // everything was in the URL
	}
	hs.join(ctx)
}

// urlToken checks the token of revision E, before the upgrade as server-sdk 1.1.0 does.
func (hs *handshake) urlToken(query []byte) (who Verified, ok bool) {
	token, ok := urlToken(query)
	if !ok || !hs.srv.cfg.URLTokens {
		hs.fail("bad_token")
		hs.answer(http.StatusUnauthorized, "invalid_token", "There is no token in the URL, or none is taken from there.")
		return who, false
	}
	who, err := hs.srv.verify([]byte(token))
	if err != nil {
		hs.fail("bad_token")
		hs.answer(http.StatusUnauthorized, "invalid_token", "The token is not valid.")
		return who, false
	}
	return who, true
}

// echo returns a message to the client, until the time for the handshake is over.
func (hs *handshake) echo(text bool, payload []byte) bool {
	op := ws.OpBinary
	if text {
		op = ws.OpText
	}
	hs.c.queue(func(b []byte) []byte { return appendMessage(b, op, payload) })
	hs.c.reply = true
	return true
}

// firstD reads the first message of revision D: JSON with a room's text and a token.
func (hs *handshake) firstD(_ bool, payload []byte) bool {
	first, err := hathora.ParseConnect(payload)
	if err != nil {
		return hs.malformed(err)
	}
	who, ok := hs.identify([]byte(first.Token))
	return ok && hs.askText(who, first.State, "d")
}

// firstABC reads the first message of the revisions that use /{appID}.
func (hs *handshake) firstABC(ctx context.Context, t *legacyWS, text bool, payload []byte) bool {
	f, err := hathora.ParseFirst(text, payload)
	// A first byte above 1 is the length of a token, with which findMatch begins.
	if err != nil && !text && len(payload) > 0 && payload[0] > 1 {
		hs.c.Close(wire.CodeProtocol, "Trunkline has no matchmaker: create a room or join one")
		return false
	}
	if err != nil {
		return hs.malformed(err)
	}
	who, ok := hs.identify(f.Token)
	switch {
	case !ok:
		return false
	case f.Revision == 'A': // the second message has a room's text, or what to create one with
		hs.first = func(text bool, payload []byte) bool {
			if text {
				return hs.askText(who, string(payload), "a")
			}
			return hs.create(ctx, t, who, payload, "a")
		}
		return true
	case f.Create:
		return hs.create(ctx, t, who, nil, "b")
	}
	return hs.ask(who, f.State, strings.ToLower(string(f.Revision)))
}

// malformed refuses a first message that does not parse. What can be too big in one is the token.
func (hs *handshake) malformed(err error) bool {
	if errors.Is(err, hathora.ErrTooBig) {
		hs.c.Close(wire.CodeBadToken, "")
	} else {
		hs.c.Close(wire.CodeProtocol, "Malformed first message")
	}
	return false
}

// create makes a room and asks to join it, for revisions A and B.
func (hs *handshake) create(ctx context.Context, t *legacyWS, who Verified, data []byte, revision string) bool {
	if who.Room != "" {
		hs.c.Close(wire.CodeBadToken, oneRoom)
		return false
	}
	hs.settled()
	room, refusal := hs.srv.d.Router.Create(ctx, CreateRequest{App: who.App, User: who.User, Data: data, Addr: hs.addr})
	if refusal != nil {
		hs.c.Close(refusal.Code, refusal.Reason)
		return false
	}
	t.ack = appendMessage(nil, ws.OpText, room.String())
	return hs.ask(who, room, revision)
}
