package placement

import (
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// StandbyLevel is the feature level from which a backend can be on standby, and the table records each app's rollout.
const StandbyLevel = 7

// MaxPrepared limits the names in PrepareBackends.
const MaxPrepared = 512

// Role says which rooms a backend may receive. The values are stored on disk.
type Role uint8

// These are the roles of a backend.
const (
	RoleOpen    Role = iota // any room
	RoleStandby             // only rooms that no open backend can serve
	RoleDrained             // none
)

// BackendRole assigns a role to one backend.
type BackendRole struct {
	Backend wire.BackendID
	Role    Role
}

// SetRoles is the command with which a rollout changes the roles of an app's backends atomically. It skips backends that are gone.
//
// Rollout is a fencing token. With TakeOver, it becomes the app's current rollout. Otherwise the outcome is Stale unless it is the current
// one, so a rollout that has been superseded changes nothing. A killed rollout leaves no lock behind.
type SetRoles struct {
	App      wire.AppID
	Rollout  uint64
	TakeOver bool
	Roles    []BackendRole // at most MaxBackends
}

func (*SetRoles) Kind() Kind { return KindSetRoles }

func (*SetRoles) NeedsLevel() uint16 { return StandbyLevel }

func (s *SetRoles) layout(c *codec) {
	c.app(&s.App).u64(&s.Rollout).bool(&s.TakeOver)
	list(c, &s.Roles, MaxBackends, func(r *BackendRole) { c.backend(&r.Backend).u8((*uint8)(&r.Role), uint8(RoleDrained)) })
}

func (s *SetRoles) apply(c *tableState, _ uint64) Result {
	e := c.appIndex.find(s.App)
	switch {
	case c.level < StandbyLevel:
		return Result{Outcome: Refused}
	case e == nil || e.deleting:
		return Result{Outcome: NoApp}
	case !s.TakeOver && e.rollout != s.Rollout:
		return Result{Outcome: Stale}
	}

	e.rollout = s.Rollout
	for _, r := range s.Roles {
		if slot, live := c.liveSlot(r.Backend); live && c.backends.get(slot).App == s.App {
			c.setRole(slot, r.Role)
		}
	}
	return Result{Outcome: Done}
}

// preparedName makes the backends that register under a name start with a role other than RoleOpen.
type preparedName struct {
	name string
	role Role
}

// PrepareBackends is the command that replaces an app's prepared names. A backend with such a name registers drained, until its rollout puts
// it on standby. One that is already open or on standby may have saved rooms, and so goes on standby. Opening a backend removes its name.
type PrepareBackends struct {
	App     wire.AppID
	Standby bool     // all names start on standby
	Names   []string // at most MaxPrepared
}

func (*PrepareBackends) Kind() Kind { return KindPrepareBackends }

func (*PrepareBackends) NeedsLevel() uint16 { return StandbyLevel }

func (x *PrepareBackends) layout(c *codec) {
	list(c.app(&x.App).bool(&x.Standby), &x.Names, MaxPrepared, func(name *string) { c.text(name, MaxBackendName) })
}

func (x *PrepareBackends) apply(c *tableState, _ uint64) Result {
	e := c.appIndex.find(x.App)
	switch {
	case c.level < StandbyLevel:
		return Result{Outcome: Refused}
	case e == nil || e.deleting:
		return Result{Outcome: NoApp}
	}

	e.prepared = nil
	for _, name := range x.Names {
		role := RoleDrained
		if x.Standby {
			role = RoleStandby
		}
		e.prepared = append(e.prepared, preparedName{name, role})
	}
	for _, slot := range e.live {
		if b := c.backends.get(slot); slices.Contains(x.Names, b.BackendName) && (x.Standby || b.IsUsable()) {
			c.setRole(slot, RoleStandby)
		}
	}
	return Result{Outcome: Done}
}

func (c *tableState) setRole(slot uint32, role Role) {
	backend := *c.backends.get(slot)
	begins := role != RoleOpen && !backend.Draining
	backend.setRole(role)
	c.backends.set(slot, &backend)

	c.appIndex.find(backend.App).keepRole(backend.BackendName, role)
	if begins {
		c.reportRow(BackendDraining, storedRow{backend: slot})
	}
	c.recordChange(Change{Kind: BackendChanged, App: backend.App, Backend: backend.ID})
}

func (b *Backend) setRole(role Role) { b.Draining, b.Standby = role != RoleOpen, role == RoleStandby }

// firstRole returns the role with which a backend registers.
func (a *appData) firstRole(name string) Role {
	if i := slices.IndexFunc(a.prepared, func(p preparedName) bool { return p.name == name }); i >= 0 {
		return a.prepared[i].role
	}
	return RoleOpen
}

// keepRole makes a prepared backend's role outlast its restart. It builds a new slice, because snapshots share the present one.
func (a *appData) keepRole(name string, role Role) {
	var next []preparedName
	for _, p := range a.prepared {
		if p.name == name {
			p.role = role
		}
		if p.role != RoleOpen {
			next = append(next, p)
		}
	}
	a.prepared = next
}

// Rollout returns the fencing token of an app's latest rollout, or 0.
func (t *Table) Rollout(app wire.AppID) uint64 {
	c, done := t.readLock()
	defer done()
	if e := c.appIndex.find(app); e != nil {
		return e.rollout
	}
	return 0
}

// IsUsable reports whether the backend may receive a room, if only as a last resort.
func (c Candidate) IsUsable() bool { return !c.Draining || c.Standby }

// IsUsable reports whether the backend is live and may receive a room, if only as a last resort.
func (b Backend) IsUsable() bool { return !b.Gone && (!b.Draining || b.Standby) }

func (c *codec) prepared(v *[]preparedName) {
	list(c, v, MaxPrepared, func(p *preparedName) { c.text(&p.name, MaxBackendName).u8((*uint8)(&p.role), uint8(RoleDrained)) })
}

// list writes or reads up to limit items, after their number as a u16.
func list[T any](c *codec, v *[]T, limit uint16, item func(*T)) {
	n := uint16(len(*v))
	if c.u16(&n); n > limit && !c.writing {
		c.fail()
		return
	}
	if !c.writing && n > 0 {
		*v = make([]T, n)
	}
	for i := range *v {
		item(&(*v)[i])
	}
}
