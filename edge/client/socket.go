package client

import (
	"bufio"
	"bytes"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/wire"
)

// pendingSocket is a WebSocket whose upgrade the room's backend has to accept.
type pendingSocket struct {
	call
	t          *agentWS
	key        string // Sec-WebSocket-Key
	extensions string // Sec-WebSocket-Extensions
	atAgent    bool   // the client came to /agent/, where errors are close codes
	offer      string // its first subprotocol there

	head    []byte // the wire.RequestHead
	refusal []byte // the response to the client, if no close code determines it
}

// newPendingSocket lets net/http parse the head, so that an upgrade reaches a backend by the same rules as a request.
func (hs *handshake) newPendingSocket(ctx context.Context, raw []byte) (*pendingSocket, *gateway.Problem) {
	r, err := http.ReadRequest(bufio.NewReaderSize(bytes.NewReader(raw), len(raw)))
	if err != nil {
		return nil, gateway.BadRequest("")
	}
	if problem := gateway.CheckUpgrade(r); problem != nil {
		return nil, problem
	}
	p := &pendingSocket{key: r.Header.Get("Sec-Websocket-Key"), extensions: strings.Join(r.Header["Sec-Websocket-Extensions"], ", ")}
	p.init(ctx, hs, r)
	p.fate.Idempotence = delivery.Safe
	return p, nil
}

// attach makes t hold its upgrade back until the backend has answered.
func (p *pendingSocket) attach(t *agentWS) {
	p.t = t
	t.c.hs.socket, t.unswitched = p, true
}

// upgradeForRoom serves a WebSocket at /room/ or on an app's own host. Its head is raw, at the start of the input.
func (hs *handshake) upgradeForRoom(ctx context.Context, raw []byte, site gateway.Site) {
	p, problem := hs.newPendingSocket(ctx, raw)
	hs.rd.Discard(len(raw))
	if problem == nil {
		defer p.cancel()
		defer p.release()
		problem = p.admit(site, new(entrance.TokenCache))
	}
	if problem == nil {
		problem = p.acquireRoom()
	}
	if problem != nil {
		hs.reject(problem)
		return
	}
	p.head = p.encodeHead(0, nil)
	t := hs.newAgentClient()
	p.attach(t)
	c := t.c
	c.app, c.user, c.name, c.room, c.maxMessage = p.join.App, p.join.User, p.join.Name, p.Room, int32(p.maxMessage)
	hs.revision, hs.request = "room", p.join
	hs.request.Transport, hs.request.RTT, hs.request.Out = wire.AgentTransport, hs.pc.RTT(), agentOut{c, t}
	hs.join(ctx)
}

// offerSubprotocols prepares the join of a client at /agent/, so that its server chooses among the subprotocols.
func (hs *handshake) offerSubprotocols(ctx context.Context, h *http1.Request, raw []byte) *pendingSocket {
	offers := h.List("Sec-WebSocket-Protocol")
	first, _, _ := strings.Cut(offers, ",")
	first = strings.TrimSpace(first)
	if !wire.IsHTTPToken([]byte(first)) {
		return nil
	}
	p, problem := hs.newPendingSocket(ctx, raw)
	if problem != nil {
		return nil
	}
	head := wire.RequestHead{Flags: wire.RequestAgentPath, Method: []byte(http.MethodGet), Headers: wire.AppendHeader(nil, "Sec-WebSocket-Protocol", offers)}
	if p.extensions != "" {
		head.Headers = wire.AppendHeader(head.Headers, "Sec-WebSocket-Extensions", p.extensions)
	}
	p.atAgent, p.offer, p.head = true, first, head.Append(nil)
	return p
}

// joinRoom is like Router.Join, but also waits for the backend's answer to the upgrade.
func (p *pendingSocket) joinRoom(ctx context.Context, plain JoinRequest) (Session, *Refusal) {
	session, f := p.run(plain)
	switch {
	case f == nil:
		return session, nil
	case p.atAgent && f.why.Code == wire.CodeNoRequests: // an older agent or cluster serves the client without a subprotocol
		p.switchProtocols(0, nil)
		p.t.c.Flush()
		return p.srv.deps.Router.Join(ctx, plain)
	case f.problem != nil:
		p.refusal = appendProblem(nil, f.answer())
	}
	if f.why.Code == wire.CodeUnhandled || f.why.Code == wire.CodeNoRequests {
		return nil, &Refusal{Code: wire.CodeTryLater, Reason: f.problem.Message}
	}
	if p.atAgent && f.why.ByBackend {
		p.t.keepExactClose(f.why.Code, f.why.Reason)
	}
	return nil, f.why
}

// run passes the upgrade to its room, as often as its state machine says.
func (p *pendingSocket) run(join JoinRequest) (session Session, f *failure) {
	defer p.release()
	timeout := time.AfterFunc(p.srv.cfg.RequestTimeout, p.timeOut)
	defer timeout.Stop()
	stopWatching := p.watchClient()
	defer stopWatching()
	join.Request, join.Fate = p.head, &p.fate
	f = p.forward(func() (f *failure) {
		session, f = p.attempt(join)
		return f
	})
	return session, f
}

func (p *pendingSocket) attempt(join JoinRequest) (Session, *failure) {
	answer := &upgradeAnswer{socket: p, decided: make(chan struct{})}
	join.Out = answer.newOut()
	session, why := p.srv.deps.Router.Join(p.ctx, join)
	if why != nil {
		answer.end(nil)
		return nil, p.notAdmitted(why)
	}
	chans.Wait(p.ctx, answer.decided)
	if answer.end(nil) {
		return session, nil
	}
	session.Leave(false)
	if answer.refusal != nil {
		p.refusal = answer.refusal
		return nil, &failure{verdict: p.fate.Declined(), why: answer.why}
	}
	return nil, p.ended(answer.why)
}

// watchClient ends the call if its client leaves. The caller must call stop before it reads.
func (p *pendingSocket) watchClient() (stop func()) {
	c, ended := p.t.c, make(chan struct{})
	_ = c.pc.SetReadDeadline(time.Time{})
	timer := time.AfterFunc(readAheadDelay, func() {
		defer close(ended)
		if _, err := c.rd.Fill(sessionBufferSize); err != nil {
			p.cancel()
		}
	})
	return func() {
		if !timer.Stop() {
			_ = c.pc.SetReadDeadline(time.Unix(1, 0))
			<-ended
			_ = c.pc.SetReadDeadline(time.Time{})
		}
	}
}

// appendRefusal appends what a client gets whose connection is closed before its upgrade. At /agent/, a close frame follows,
// which a client reads only if it has got one of its subprotocols.
func (p *pendingSocket) appendRefusal(b []byte, code wire.Code, reason string) []byte {
	switch {
	case p.atAgent:
		return append(wire.AppendHeader(http1.AppendSwitch(b, p.key), "Sec-WebSocket-Protocol", p.offer), "\r\n"...)
	case p.refusal != nil:
		return append(b, p.refusal...)
	}
	return appendProblem(b, gateway.ProblemOf(code, reason))
}
