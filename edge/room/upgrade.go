package room

import (
	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the rules for a WebSocket whose upgrade the backend answers. Until then it is never resumed, and the state machine
// of a request decides on it. The methods that a session calls unconditionally accept a nil agentPeer.

// isUpgrading reports whether the client awaits its response head. It is lock-free.
func (p *agentPeer) isUpgrading() bool { return p.pendingUpgrade() != nil }

func (p *agentPeer) pendingUpgrade() *delivery.Request {
	if p == nil {
		return nil
	}
	return p.upgrade.Load()
}

// noteOpened records that the session is open on a tunnel. An upgrade has no body, so the backend can act on it at once.
func (p *agentPeer) noteOpened() {
	if fate := p.pendingUpgrade(); fate != nil {
		fate.Opened()
		fate.Sent()
	}
}

// losesUpgrade reports whether the loss of its tunnel or path ends the session.
func (p *agentPeer) losesUpgrade() bool {
	fate := p.pendingUpgrade()
	return fate != nil && fate.Interrupted() == delivery.End
}

// passes reports whether a message may reach the client. The first reliable one ends an upgrade, and none precedes it.
func (p *agentPeer) passes(message []byte, unreliable bool) bool {
	if !p.isUpgrading() {
		return true
	}
	if unreliable {
		return false
	}
	var head wire.ResponseHead
	_, _ = head.Cut(message) // the client port rejects a malformed head
	p.unmarked.Store(head.Flags&wire.ResponseMarked == 0)
	p.upgrade.Store(nil)
	return true
}

// endingOfUpgraded replaces the codes with which a later backend refuses the head of a WebSocket that is already open.
func (p *agentPeer) endingOfUpgraded(why *client.Refusal) *client.Refusal {
	if !p.isUpgrading() && (why.Code == wire.CodeUnhandled || why.Code == wire.CodeNoRequests) {
		return &client.Refusal{Code: wire.CodeRestart, Reason: why.Reason}
	}
	return why
}
