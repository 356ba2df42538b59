package client

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// upgradeAnswer is the result of one attempt at an upgrade. The backend's first message or the session's end decides it.
type upgradeAnswer struct {
	socket  *pendingSocket
	once    sync.Once
	decided chan struct{}

	// These fields are constant once the answer is decided.
	accepted bool
	why      *Refusal // nil if the upgrade was accepted, or the node has given up first
	refusal  []byte   // the backend's response, if that is not 101
}

// decide calls f unless the answer is decided, and reports whether the WebSocket is open.
func (a *upgradeAnswer) decide(f func()) (accepted bool) {
	a.once.Do(func() {
		defer close(a.decided)
		f()
	})
	return a.accepted
}

func (a *upgradeAnswer) end(why *Refusal) (accepted bool) { return a.decide(func() { a.why = why }) }

// read takes the backend's first message. It completes an upgrade at once, because the next message is for the WebSocket.
func (a *upgradeAnswer) read(message []byte) {
	p, header := a.socket, http.Header{}
	var head wire.ResponseHead
	body, err := head.Cut(message)
	switch {
	case err != nil, head.Flags&wire.ResponseInterim != 0:
		a.why = request.RefusalBadResponse
	case head.Status == http.StatusSwitchingProtocols:
		p.switchProtocols(head.Flags, p.upgrade.AppendFields(nil, head.Headers))
		a.accepted = true
	case p.atAgent:
		a.why = refusalOfStatus(int(head.Status))
	default:
		a.why = refusalOfStatus(int(head.Status))
		p.upgrade.SetResponseHeaders(header, &head)
		a.refusal = http1.AppendRefusal(nil, int(head.Status), header, body)
	}
}

// refusalOfStatus returns the close code that stands for a server's refusal of an upgrade.
func refusalOfStatus(status int) *Refusal {
	why := &Refusal{Code: wire.CodePolicy, Reason: fmt.Sprintf("The server refused the connection with status %d", status), ByBackend: true}
	if status >= http.StatusInternalServerError || status == http.StatusTooManyRequests {
		why.Code = wire.CodeTryLater
	}
	return why
}

// socketOut is the Out of one attempt at an upgrade. Until the backend has accepted it, all goes to the answer.
type socketOut struct {
	agentOut
	pending atomic.Pointer[upgradeAnswer]
}

func (a *upgradeAnswer) newOut() Out {
	o := &socketOut{agentOut: agentOut{a.socket.t.c, a.socket.t}}
	o.pending.Store(a)
	return o
}

func (o *socketOut) Deliver(payload []byte, unreliable bool) {
	a := o.pending.Load()
	if a == nil {
		o.client.Deliver(payload, unreliable)
	} else if !unreliable && a.decide(func() { a.read(payload) }) {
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

// Waiting leaves the connection to watchClient until the client has joined.
func (o *socketOut) Waiting() {
	if o.hs == nil {
		o.client.Waiting()
	}
}

func (o *socketOut) Close(code wire.Code, reason string) {
	if a := o.pending.Load(); a == nil || a.end(&Refusal{Code: code, Reason: reason}) {
		o.agentOut.Close(code, reason)
	}
}

func (o *socketOut) Kick(code wire.Code, reason string) {
	if a := o.pending.Load(); a == nil || a.end(&Refusal{Code: code, Reason: reason, ByBackend: true}) {
		o.agentOut.Kick(code, reason)
	}
}
