package env

import "github.com/trunkline-edge/trunkline/wire"

// Gate turns clients and backends away from a node that has dropped out of its cluster. Its methods must not block.
type Gate interface {
	// AdmitsClient reports whether the node takes a client. ownerNode is the owner node of the client's room, or 0 if this
	// node cannot pass the room's messages.
	AdmitsClient(ownerNode wire.LeaseID) bool
	// AdmitsTunnel reports whether the node takes a registration.
	AdmitsTunnel() bool
	// HearsLeader reports whether a registration is likely to commit at once.
	HearsLeader() bool
}

// openGate admits everyone.
type openGate struct{}

func (openGate) AdmitsClient(wire.LeaseID) bool { return true }
func (openGate) AdmitsTunnel() bool             { return true }
func (openGate) HearsLeader() bool              { return true }

// AdmitsTunnel reports whether the node takes new tunnels.
func (e *Env) AdmitsTunnel() bool { return !e.Draining.Load() && e.Gate.AdmitsTunnel() }
