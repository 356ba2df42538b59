package room

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func agentIn(mode wire.AgentMode) *agentPeer {
	p := new(agentPeer)
	p.mode.Store(uint32(mode))
	return p
}

func TestAgentDecidesWhetherASessionOutlivesItsBackend(t *testing.T) {
	crashed, stopped := previousBackend{}, previousBackend{stoppedInOrder: true}
	for name, c := range map[string]struct {
		peer          *agentPeer
		previous      previousBackend
		forbidsResend bool
		mustReconnect bool
	}{
		"another client":     {nil, crashed, false, false},
		"crash":              {agentIn(wire.AgentReconnects), crashed, true, true},
		"release":            {agentIn(0), previousBackend{live: true}, false, false},
		"orderly stop":       {agentIn(wire.AgentReconnects), stopped, false, true},
		"stop without hello": {agentIn(0), stopped, true, false},
		"unreachable node":   {agentIn(0), previousBackend{live: true, wasUnreachable: true}, true, false},
	} {
		if got := c.peer.forbidsResend(c.previous); got != c.forbidsResend {
			t.Errorf("%s: forbidsResend is %v", name, got)
		}
		if c.peer.mustReconnect(false) != c.mustReconnect || c.peer.mustReconnect(true) {
			t.Errorf("%s: mustReconnect is %v, and %v if untouched", name, c.peer.mustReconnect(false), c.peer.mustReconnect(true))
		}
	}
}

func TestAgentsModeOutlivesTheSessionThatHasLearnedIt(t *testing.T) {
	var modes agentModes
	modes.known.Limit = 1
	first := &agentPeer{modes: &modes}
	first.meet(1)
	passes := first.receive(wire.AppendAgentControl(nil, wire.AgentHello, []byte{byte(wire.AgentReconnects)}), false)
	if passes {
		t.Error("the hello has reached the client")
	}
	for _, c := range []struct {
		backend wire.BackendID
		atRoom  bool
		want    wire.Code
	}{{1, false, wire.CodeRestart}, {1, true, wire.CodeUndelivered}, {2, false, wire.CodeUndelivered}} {
		p := &agentPeer{modes: &modes, atRoom: c.atRoom}
		p.meet(c.backend)
		if got := p.codeForClient(wire.CodeUndelivered); got != c.want {
			t.Errorf("%+v: the client gets %d", c, got)
		}
	}
}
