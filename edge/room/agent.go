package room

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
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
	backend atomic.Uint64
	mode    atomic.Uint32
	atRoom  bool // the client came to /room/ or to an app's host
}

// agentPath is the key of a mode, because an agent's default differs between /agent/ and the other paths.
type agentPath struct {
	app     wire.AppID
	backend wire.BackendID
	atRoom  bool
}

// newAgentPeer takes the session's encoded RequestHead, which may be empty.
func newAgentPeer(request []byte) *agentPeer {
	var head wire.RequestHead
	return &agentPeer{atRoom: head.Decode(request) == nil && head.Flags&wire.RequestAgentPath == 0}
}

// agentMode returns 0 unless the session's backend is an agent that has sent its hello.
func (s *Session) agentMode() wire.AgentMode {
	if s.agent == nil {
		return 0
	}
	return wire.AgentMode(s.agent.mode.Load())
}

// meetAgent prepares the session for the room's current backend.
func (s *Session) meetAgent() {
	if id := s.room.row.Backend; s.agent.backend.Swap(uint64(id)) != uint64(id) {
		mode, _ := s.room.registry.agentModes.Get(agentPath{s.room.App, id, s.agent.atRoom})
		s.agent.mode.Store(uint32(mode))
	}
}

// consumeHello reports whether a message from the backend is the agent's hello, which the client must not receive.
func (s *Session) consumeHello(message []byte) bool {
	kind, payload := wire.CutAgentControl(message)
	if kind != wire.AgentHello || s.exchange.unmarked.Load() {
		return false
	}
	s.agent.mode.Store(uint32(payload[0]))
	path := agentPath{s.room.App, wire.BackendID(s.agent.backend.Load()), s.agent.atRoom}
	s.room.registry.agentModes.Add(path, wire.AgentMode(payload[0]), agentModeTTL)
	return true
}

// PassClose implements client.ClosePasser.
func (s *Session) PassClose(payload []byte) bool {
	return s.agentMode() != 0 && s.trySend(wire.AppendAgentControl(nil, wire.AgentClose, payload), new(Attempt))
}

// isCloseWithoutAgent reports whether message is from PassClose, and the room has since moved to a backend that has sent no hello.
// That backend might take the message for the client's. It learns of the close from Leave instead.
func (s *Session) isCloseWithoutAgent(message []byte) bool {
	kind, _ := wire.CutAgentControl(message)
	return kind == wire.AgentClose && s.agent != nil && !s.exchange.unmarked.Load() && s.agentMode() == 0
}

// leftAgentCleanly reports whether the previous agent has acknowledged every message that it took, because it has released the
// room or stopped in order. Otherwise its server may have unacknowledged messages, and a resend would duplicate them.
func (s *Session) leftAgentCleanly(previous Row) bool {
	_, live := s.room.env.LiveBackend(previous.Backend)
	return !s.toClient.WasUnreachable() && (live || s.room.gracefulShutdown && s.agentMode() != 0)
}

// isUntouched reports whether no message has passed in either direction. The next agent can treat such a session as new.
func (s *Session) isUntouched() bool {
	first, _ := s.toBackend.InFlight()
	return first == 1 && s.toClient.Delivered() == 0
}

// closeReconnectingClients closes the clients that the next agent would close anyway, and reports whether there were any.
// A hold would only let them send messages that no server receives.
func (r *Room) closeReconnectingClients() (closedAny bool) {
	for _, s := range slices.Backward(r.sessions) { // a close moves only the last session
		if s.agentMode() == wire.AgentReconnects && !s.isUntouched() {
			s.Close(wire.CodeRestart, "The agent has ended; reconnect")
			closedAny = true
		}
	}
	return closedAny
}

// admissionWait returns how long a join waits for a backend. A client that returns after closeReconnectingClients gets the
// hold that it has missed.
func (s *Session) admissionWait() time.Duration {
	g := s.room.registry
	atRoom := s.Info.Kind.IsRequest() || s.agent != nil && s.agent.atRoom // such a client may return with HTTP requests, as Socket.IO does
	if mode, _ := g.agentModes.Get(agentPath{s.room.App, g.Row(s.room.Key).Backend, atRoom}); (atRoom || s.agent != nil) && mode == wire.AgentReconnects {
		return max(g.env.Config.Hold, g.env.Config.BackendWait)
	}
	return g.env.Config.BackendWait
}

// codeForAgentClient replaces the node's codes that mean "reconnect", because libraries such as y-websocket treat 4400 to 4499
// as final.
func (s *Session) codeForAgentClient(code wire.Code) wire.Code {
	switch {
	case s.agentMode() != wire.AgentReconnects, s.isExchanging():
	case code == wire.CodeUndelivered:
		return wire.CodeRestart
	case code == wire.CodeSlow:
		return wire.CodeTryLater
	}
	return code
}

// recordEnding makes the session's Close frame state how the client's connection has ended.
func (s *Session) recordEnding() {
	if out, ok := s.out.(client.Ender); ok && s.closeReason == nil {
		code, reason := out.Ending()
		s.Info.Ending = &tunnel.Ending{Code: code, Reason: reason}
	}
}

// EverAccepted reports whether a backend has accepted the session.
func (s *Session) EverAccepted() bool { return s.everAccepted }
