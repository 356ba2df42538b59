package room

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the rules for plain WebSocket clients. docs/reference/protocols.md describes their control messages.

// The registry remembers the mode of each agent, for sessions that end before they have received the agent's hello.
const (
	maxAgentModes = 100_000
	agentModeTTL  = 24 * time.Hour
)

// agentPeer is what a session knows about its agent. The fields are used without the room's lock.
type agentPeer struct {
	backend  atomic.Uint64
	mode     atomic.Uint32
	upgrade  atomic.Pointer[delivery.Request] // nil unless the client awaits its response head
	unmarked atomic.Bool                      // that head lacks wire.ResponseMarked, so no later message is a control message
	atRoom   bool                             // the client came to /room/ or to an app's host
}

// agentPath is the key of a mode, because an agent's default differs between /agent/ and the other paths.
type agentPath struct {
	app     wire.AppID
	backend wire.BackendID
	atRoom  bool
}

func newAgentPeer(q *client.JoinRequest) *agentPeer {
	p := &agentPeer{atRoom: cameToRoom(q)}
	p.upgrade.Store(q.Fate)
	return p
}

// cameToRoom reports whether a client came to /room/ or to an app's host.
func cameToRoom(q *client.JoinRequest) bool {
	var head wire.RequestHead
	return head.Decode(q.Request) == nil && head.Flags&wire.RequestAgentPath == 0
}

// knownMode returns 0 unless the session's backend is an agent that has sent its hello. p may be nil.
func (p *agentPeer) knownMode() wire.AgentMode {
	if p == nil {
		return 0
	}
	return wire.AgentMode(p.mode.Load())
}

// meet prepares the session for the room's current backend.
func (p *agentPeer) meet(r *Room) {
	if id := r.row.Backend; p.backend.Swap(uint64(id)) != uint64(id) {
		mode, _ := r.registry.agentModes.Get(agentPath{r.App, id, p.atRoom})
		p.mode.Store(uint32(mode))
	}
}

// consumeHello reports whether a message from the backend is the agent's hello, which the client must not receive.
func (p *agentPeer) consumeHello(r *Room, message []byte) bool {
	kind, payload := wire.CutAgentControl(message)
	if kind != wire.AgentHello || p.unmarked.Load() {
		return false
	}
	p.mode.Store(uint32(payload[0]))
	r.registry.agentModes.Add(agentPath{r.App, wire.BackendID(p.backend.Load()), p.atRoom}, wire.AgentMode(payload[0]), agentModeTTL)
	return true
}

// isCloseWithoutAgent reports whether message is from PassClose, and the room has since moved to a backend that has sent no hello.
// That backend might take the message for the client's. It learns of the close from Leave instead. p may be nil.
func (p *agentPeer) isCloseWithoutAgent(message []byte) bool {
	kind, _ := wire.CutAgentControl(message)
	return kind == wire.AgentClose && p != nil && !p.unmarked.Load() && p.knownMode() == 0
}

// codeForClient replaces the node's codes that mean "reconnect", because libraries such as y-websocket treat 4400 to 4499
// as final. p may be nil.
func (p *agentPeer) codeForClient(code wire.Code) wire.Code {
	switch {
	case p.knownMode() != wire.AgentReconnects, p.isUpgrading():
	case code == wire.CodeUndelivered:
		return wire.CodeRestart
	case code == wire.CodeSlow:
		return wire.CodeTryLater
	}
	return code
}

// agentSession is what Join returns for a session with an agentPeer. It adds the methods that only such a client calls.
type agentSession struct{ *Session }

// AwaitAgent implements client.AgentAwaiter. An agent sends its hello before it accepts a session.
func (s agentSession) AwaitAgent() bool {
	r := s.room
	deadline := time.Now().Add(r.env.Config.Hold)
	for s.agent.knownMode() == 0 {
		a := SendState{timeout: time.Until(deadline)}
		r.Lock()
		accepted, why := s.accepted, s.closeReason
		s.prepareWait(&a)
		r.Unlock()
		switch {
		case why != nil:
			s.closeConnection(why)
			return false
		case accepted:
			return s.agent.knownMode() != 0
		case a.timeout <= 0 || r.env.Stopped():
			r.Update(func() { s.Close(wire.CodeTryLater, StuckReason) })
		default:
			s.Flush()
			s.waitToRetry(&a, true)
		}
	}
	return true
}

// PassClose implements client.ClosePasser.
func (s agentSession) PassClose(payload []byte) bool {
	return s.agent.knownMode() != 0 && s.trySend(wire.AppendAgentControl(nil, wire.AgentClose, payload), new(SendState))
}

// leftCleanly reports whether the previous agent has acknowledged every message that it took, because it has released the
// room or stopped in order. Otherwise its server may have unacknowledged messages, and a resend would duplicate them.
func (p *agentPeer) leftCleanly(r *Room, previous Row) bool {
	_, live := r.env.LiveBackend(previous.Backend)
	return live || r.gracefulShutdown && p.knownMode() != 0
}

// closeReconnectingClients closes the clients that the next agent would close anyway, and reports whether there were any.
// A hold would only let them send messages that no server receives.
func (r *Room) closeReconnectingClients() (closedAny bool) {
	for _, s := range slices.Backward(r.sessions) { // a close moves only the last session
		if s.agent.knownMode() == wire.AgentReconnects && !s.isUntouched() {
			s.Close(wire.CodeRestart, "The agent has ended; reconnect")
			closedAny = true
		}
	}
	return closedAny
}

// admissionWait returns how long a join waits for a backend. A client that returns after closeReconnectingClients gets the
// hold that it has missed. It may return with HTTP requests, as Socket.IO does.
func (r *Room) admissionWait(q *client.JoinRequest) time.Duration {
	g := r.registry
	isPlain := q.Transport == wire.AgentTransport || q.Transport == wire.HTTPTransport
	if mode, _ := g.agentModes.Get(agentPath{r.App, g.Row(r.Key).Backend, cameToRoom(q)}); isPlain && mode == wire.AgentReconnects {
		return max(g.env.Config.Hold, g.env.Config.BackendWait)
	}
	return g.env.Config.BackendWait
}

// ending returns how the client's connection has ended, for the session's Close frame. p may be nil, and so is the result then.
func (p *agentPeer) ending(out client.Out) *tunnel.Ending {
	ender, ok := out.(client.Ender)
	if p == nil || !ok {
		return nil
	}
	code, reason := ender.Ending()
	return &tunnel.Ending{Code: code, Reason: reason}
}
