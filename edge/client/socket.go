package client

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// pendingSocket is a WebSocket whose upgrade the room's backend has to accept.
type pendingSocket struct {
	request    *request
	t          *agentWS
	key        string // Sec-WebSocket-Key
	extensions string // Sec-WebSocket-Extensions
	atAgent    bool   // the client came to /agent/, where errors are close codes
	offer      string // its first subprotocol there

	problem  *http1.Problem // the node's answer, if no close code determines it
	answered bool           // the client has the backend's refusal
}

func (hs *handshake) newPendingSocket(ctx context.Context, h *http1.Request) *pendingSocket {
	p := &pendingSocket{key: string(h.Get("Sec-WebSocket-Key")), extensions: h.List("Sec-WebSocket-Extensions")}
	p.request = &request{conn: newRequestConn(ctx, hs), socket: p, safe: true, response: http1.Response{Close: true}}
	return p
}

// attach makes t hold its upgrade back until the backend has answered.
func (p *pendingSocket) attach(t *agentWS) {
	p.t, p.request.conn.rd = t, t.c.rd
	t.c.hs.socket, t.unswitched = p, true
}

// upgradeForRoom serves a WebSocket at /room/ or on an app's own host. Its head is the first n bytes of input.
func (hs *handshake) upgradeForRoom(ctx context.Context, h *http1.Request, n int, site gateway.Site) {
	p := hs.newPendingSocket(ctx, h)
	r := p.request
	r.site = site
	defer r.conn.cancel()
	defer r.release()
	_, problem := h.Check()
	if problem == nil {
		problem = r.read(h, n, http1.Framing{Length: http1.NoBody})
	}
	if problem != nil {
		r.fail(problem)
		hs.closeGracefully()
		return
	}
	t := hs.newAgentClient()
	p.attach(t)
	c := t.c
	c.app, c.user, c.name, c.room, c.maxMessage = r.info.App, r.info.User, r.info.Name, r.info.Room, int32(r.maxMessage)
	hs.revision, hs.request = "room", r.join
	hs.request.Transport, hs.request.RTT, hs.request.Out = wire.AgentTransport, hs.pc.RTT(), agentOut{c, t}
	hs.join(ctx)
}

// offerSubprotocols prepares the join of a client at /agent/, so that its server chooses among the subprotocols.
func (hs *handshake) offerSubprotocols(ctx context.Context, h *http1.Request) *pendingSocket {
	offers := h.List("Sec-WebSocket-Protocol")
	first, _, _ := strings.Cut(offers, ",")
	first = strings.TrimSpace(first)
	head := wire.RequestHead{Flags: wire.RequestAgentPath, Method: h.Method, Headers: wire.AppendHeader(nil, "Sec-WebSocket-Protocol", offers)}
	if !wire.IsHTTPToken([]byte(first)) || h.CheckUpgrade() != nil || head.Check() != nil {
		return nil
	}
	p := hs.newPendingSocket(ctx, h)
	p.atAgent, p.offer, p.request.join.Request = true, first, head.Append(nil)
	return p
}

// join is like Router.Join, but also waits for the backend's answer to the upgrade.
func (p *pendingSocket) join(ctx context.Context, plain JoinRequest) (Session, *Refusal) {
	r, c := p.request, p.t.c
	head := r.join.Request
	r.join = plain
	r.join.Request = head
	session, why := r.forward()
	switch {
	case why == nil && p.t.unswitched:
		p.answered = true
		return nil, refusalOfStatus(r.status)
	case why == nil:
		return session, nil
	case p.atAgent && why.Code == wire.CodeNoRequests: // an older agent or cluster serves the client without a subprotocol
		p.open(r.site, &wire.ResponseHead{Status: http.StatusSwitchingProtocols})
		c.Flush()
		return c.srv.deps.Router.Join(ctx, plain)
	}
	p.problem = r.problemOf(why)
	r.release()
	if why.Code == wire.CodeUnhandled || why.Code == wire.CodeNoRequests {
		return nil, &Refusal{Code: wire.CodeTryLater, Reason: p.problem.Message}
	}
	if p.atAgent && why.ByBackend {
		p.t.keepExactClose(why.Code, why.Reason)
	}
	return nil, why
}

// refusalOfStatus returns the close code that stands for a server's refusal of an upgrade.
func refusalOfStatus(status int) *Refusal {
	why := &Refusal{Code: wire.CodePolicy, Reason: fmt.Sprintf("The server refused the connection with status %d", status), ByBackend: true}
	if status >= http.StatusInternalServerError || status == http.StatusTooManyRequests {
		why.Code = wire.CodeTryLater
	}
	return why
}

// appendRefusal appends what a client gets whose connection is closed before its upgrade. At /agent/, a close frame follows,
// which a client reads only if it has got one of its subprotocols.
func (p *pendingSocket) appendRefusal(b []byte, code wire.Code, reason string) []byte {
	switch {
	case p.atAgent:
		return append(wire.AppendHeader(http1.AppendSwitch(b, p.key), "Sec-WebSocket-Protocol", p.offer), "\r\n"...)
	case p.answered:
		return b
	case p.problem == nil:
		p.problem = gateway.ProblemOf(code, reason, false)
	}
	return p.request.response.AppendProblem(b, *p.problem)
}

// socketOut is the Out of one attempt at an upgrade. Until the backend has accepted it, the messages go to an exchange.
type socketOut struct {
	agentOut
	pending atomic.Pointer[exchange]
}

func (p *pendingSocket) newOut(x *exchange) Out {
	o := &socketOut{agentOut: agentOut{p.t.c, p.t}}
	o.pending.Store(x)
	return o
}

func (o *socketOut) Deliver(payload []byte, unreliable bool) {
	x := o.pending.Load()
	if x == nil {
		o.client.Deliver(payload, unreliable)
		return
	}
	if x.Deliver(payload, unreliable); x.hasUpgraded() {
		x.Flush()
		o.pending.Store(nil)
	}
}

func (o *socketOut) DeliverShared(m *pipe.Shared, unreliable bool) {
	if o.pending.Load() == nil {
		o.client.DeliverShared(m, unreliable)
	} else {
		o.Deliver(m.Bytes(), unreliable)
	}
}

func (o *socketOut) Flush() {
	if x := o.pending.Load(); x != nil {
		x.Flush()
	}
	o.client.Flush()
}

func (o *socketOut) Waiting() {
	if x := o.pending.Load(); x != nil && o.hs != nil {
		x.Waiting()
	} else {
		o.client.Waiting()
	}
}

func (o *socketOut) Close(code wire.Code, reason string) {
	if x := o.pending.Load(); x == nil || x.close(code, reason, false) {
		o.agentOut.Close(code, reason)
	}
}

func (o *socketOut) Kick(code wire.Code, reason string) {
	if x := o.pending.Load(); x == nil || x.close(code, reason, true) {
		o.agentOut.Kick(code, reason)
	}
}

func (p *pendingSocket) open(site gateway.Site, head *wire.ResponseHead) {
	headers, _ := site.AppendResponseHeaders(nil, head)
	p.switchProtocols(head.Flags, headers)
}
