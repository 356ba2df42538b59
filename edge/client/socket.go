package client

import (
	"bufio"
	"bytes"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/wire"
)

// pendingSocket is a WebSocket whose upgrade the room's backend has to accept.
type pendingSocket struct {
	upgrade    *request.Upgrade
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
	p.upgrade = hs.srv.requests.NewUpgrade(ctx, r)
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
	if problem != nil {
		hs.reject(problem)
		return
	}
	defer p.upgrade.Close()
	admitted, problem := p.upgrade.Admit(site, hs.srv.addresses.Peer(hs.nc, hs.sourceAddr, p.upgrade.Header()))
	if problem != nil {
		hs.reject(problem)
		return
	}
	p.head = admitted.Head
	t := hs.newAgentClient()
	p.attach(t)
	c := t.c
	join := admitted.Join
	c.app = join.App
	c.user = join.User
	c.name = join.Name
	c.room = join.RoomName
	c.maxMessage = int32(admitted.MaxMessage)
	join.Transport = wire.AgentTransport
	join.RTT = hs.pc.RTT()
	join.Out = agentOut{c, t}
	hs.revision = "room"
	hs.request = join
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
	case p.atAgent && f.Why.Code == wire.CodeNoRequests: // an older agent or cluster serves the client without a subprotocol
		p.switchProtocols(0, nil)
		p.t.c.Flush()
		return p.t.c.srv.deps.Router.Join(ctx, plain)
	case f.Answer() != nil:
		p.refusal = appendProblem(nil, f.Answer())
	}
	if f.Why.Code == wire.CodeUnhandled || f.Why.Code == wire.CodeNoRequests {
		return nil, &Refusal{Code: wire.CodeTryLater, Reason: f.Message()}
	}
	if p.atAgent && f.Why.ByBackend {
		p.t.keepExactClose(f.Why.Code, f.Why.Reason)
	}
	return nil, f.Why
}

// run passes the upgrade to its room, as often as its state machine says.
func (p *pendingSocket) run(join JoinRequest) (session Session, f *request.Failure) {
	join.Request = p.head
	f = p.upgrade.Run(p.watchClient, func(ctx context.Context, fate *delivery.Request) (f *request.Failure) {
		join.Fate = fate
		session, f = p.attempt(ctx, join)
		return f
	})
	return session, f
}

func (p *pendingSocket) attempt(ctx context.Context, join JoinRequest) (Session, *request.Failure) {
	answer := &upgradeAnswer{socket: p, decided: make(chan struct{})}
	join.Out = answer.newOut()
	session, why := p.t.c.srv.deps.Router.Join(ctx, join)
	if why != nil {
		answer.end(nil)
		return nil, p.upgrade.NotAdmitted(why)
	}
	chans.Wait(ctx, answer.decided)
	accepted := answer.end(nil)
	if accepted {
		return session, nil
	}
	session.Leave(false)
	if answer.refusal != nil {
		p.refusal = answer.refusal
		return nil, p.upgrade.Declined(answer.why)
	}
	return nil, p.upgrade.Ended(answer.why)
}

// watchClient calls cancel if the client leaves. The caller must call stop before it reads.
func (p *pendingSocket) watchClient(cancel func()) (stop func()) {
	c, ended := p.t.c, make(chan struct{})
	_ = c.pc.SetReadDeadline(time.Time{})
	timer := time.AfterFunc(readAheadDelay, func() {
		defer close(ended)
		if _, err := c.rd.Fill(sessionBufferSize); err != nil {
			cancel()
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
