package placement

import "github.com/trunkline-edge/trunkline/wire"

// AttemptsLevel is the feature level from which the table orders the registrations of a backend.
const AttemptsLevel = 2

// RegisterAttempt is a RegisterVersioned for a backend that numbers its registrations. Attempt becomes the backend's Gen. The
// outcome is Stale if a later attempt is registered.
//
// A slow node may commit a registration that the backend has abandoned. Without the number, that node would become the owner
// node and free the backend's rooms. Meanwhile the node with the tunnel could still renew the backend's lease.
type RegisterAttempt struct {
	RegisterVersioned
	Attempt wire.Gen
}

func (*RegisterAttempt) Kind() Kind { return KindRegisterAttempt }

func (*RegisterAttempt) NeedsLevel() uint16 { return AttemptsLevel }

func (g *RegisterAttempt) append(dst []byte) []byte {
	return appendU32(g.RegisterVersioned.append(dst), g.Attempt)
}

func (g *RegisterAttempt) decode(r *reader) {
	g.RegisterVersioned.decode(r)
	g.Attempt = wire.Gen(r.u32())
}

func (g *RegisterAttempt) apply(c *tableState, index uint64) Result {
	if c.level < AttemptsLevel {
		return Result{Outcome: Refused}
	}
	return g.attach(c, index, g.Version, g.Attempt)
}
