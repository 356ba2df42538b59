package room

import (
	"context"
	"fmt"
	"net/http"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// NoAlarmsReason accompanies wire.CodeNoRequests if a backend is too old to be woken.
const NoAlarmsReason = "The room's backend is too old for alarms; upgrade its SDK"

var (
	wakeHead           = (&wire.RequestHead{Flags: wire.RequestWake | wire.RequestAnonymous, Method: []byte(http.MethodGet)}).Append(nil)
	refusalWakeTimeout = &client.Refusal{Code: wire.CodeTryLater, Reason: "The backend has not loaded the room in time"}
)

// Wake has a backend load the room, with one request that carries wire.RequestWake. It returns the epoch in which the room was loaded.
func (g *Registry) Wake(ctx context.Context, key Key) (wire.Epoch, *client.Refusal) {
	out := &wakeOut{ctx: ctx, result: make(chan *client.Refusal, 1)}
	session, why := g.Join(ctx, &client.JoinRequest{App: key.App, Room: key.ID, Next: 1, Out: out, Transport: wire.HTTPTransport, Request: wakeHead})
	if why != nil {
		return 0, why
	}
	s := session.(request)
	defer s.Leave(false)
	_ = s.Down(nil) // the cause of an error reaches out or ctx
	s.Flush()
	select {
	case why = <-out.result:
	case <-ctx.Done():
		why = refusalWakeTimeout
	}
	s.room.Lock()
	defer s.room.Unlock()
	return s.Info.Epoch, why
}

// wakeOut is the client.Out of a wake. Only the response's head or the session's end counts, whichever comes first.
type wakeOut struct {
	ctx    context.Context
	result chan *client.Refusal // nil for success
}

func (o *wakeOut) Deliver(message []byte, _ bool) {
	var head wire.ResponseHead
	if _, err := head.Cut(message); err != nil || head.Status != http.StatusNoContent {
		o.Close(wire.CodeProtocol, fmt.Sprintf("The backend has answered with status %d", head.Status))
		return
	}
	chans.TrySend(o.result, nil)
}

func (o *wakeOut) Close(code wire.Code, reason string) {
	chans.TrySend(o.result, &client.Refusal{Code: code, Reason: reason})
}

func (o *wakeOut) Kick(code wire.Code, reason string) {
	chans.TrySend(o.result, &client.Refusal{Code: code, Reason: reason, ByBackend: true})
}

func (o *wakeOut) DeliverShared(m *pipe.Shared, unreliable bool) { o.Deliver(m.Bytes(), unreliable) }
func (o *wakeOut) Heartbeat() error                              { return o.ctx.Err() }

// A wake has no connection.

func (*wakeOut) Registered()              {}
func (*wakeOut) Acked(uint64)             {}
func (*wakeOut) Lost(_, _ uint64)         {}
func (*wakeOut) Gap(_, _ uint64)          {}
func (*wakeOut) RequestAck()              {}
func (*wakeOut) Repeat(uint64)            {}
func (*wakeOut) RepeatPending() bool      { return false }
func (*wakeOut) Waiting()                 {}
func (*wakeOut) Flush()                   {}
func (*wakeOut) Charge(int)               {}
func (*wakeOut) Queued() int              { return 0 }
func (*wakeOut) Info() client.SessionInfo { return client.SessionInfo{} }
