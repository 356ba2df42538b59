package placement

import "github.com/trunkline-edge/trunkline/wire"

// VersionsLevel is the feature level from which the table stores the versions of backends.
const VersionsLevel = 2

// RegisterVersioned is a Register that also stores the version of the backend's program. A backend that reattaches cannot
// change a stored version.
type RegisterVersioned struct {
	Register
	Version string
}

func (*RegisterVersioned) Kind() Kind { return KindRegisterVersioned }

func (*RegisterVersioned) NeedsLevel() uint16 { return VersionsLevel }

func (g *RegisterVersioned) append(dst []byte) []byte {
	return appendText(g.Register.append(dst), g.Version)
}

func (g *RegisterVersioned) decode(r *reader) {
	g.Register.decode(r)
	g.Version = r.text(wire.MaxVersionText)
}

func (g *RegisterVersioned) apply(c *tableState, index uint64) Result {
	if c.level < VersionsLevel {
		return Result{Outcome: Refused}
	}
	return g.attach(c, index, g.Version, 0)
}

// RequireVersion sets Row.VersionRequired. The outcome is Stale if the row is missing or has another epoch.
type RequireVersion struct {
	App   wire.AppID
	Room  wire.RoomID
	Epoch wire.Epoch
}

func (*RequireVersion) Kind() Kind { return KindRequireVersion }

func (*RequireVersion) NeedsLevel() uint16 { return VersionsLevel }

func (v *RequireVersion) append(dst []byte) []byte { return appendKey(dst, v.App, v.Room, v.Epoch) }

func (v *RequireVersion) decode(r *reader) { v.App, v.Room, v.Epoch = r.app(), r.room(), r.epoch() }

func (v *RequireVersion) apply(c *tableState, _ uint64) Result {
	_, row, known := c.findRow(v.App, v.Room)
	switch {
	case c.level < VersionsLevel:
		return Result{Outcome: Refused}
	case !known || row.epoch != v.Epoch:
		return Result{Outcome: Stale}
	}
	row.flags |= flagVersionRequired
	c.putRow(row)
	return Result{Outcome: Done}
}
