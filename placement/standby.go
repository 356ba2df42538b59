package placement

import (
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// StandbyLevel is the feature level from which a backend can be on standby, and the table records each app's rollout.
const StandbyLevel = 7

// MaxStandbyNames limits the names in ExpectStandby.
const MaxStandbyNames = 512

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

// ExpectStandby is the command that replaces the names under which an app's backends register on standby. It also puts open backends with
// those names on standby. A name stays in the list until a backend with that name is opened, so it outlives restarts.
type ExpectStandby struct {
	App   wire.AppID
	Names []string // at most MaxStandbyNames
}

func (*ExpectStandby) Kind() Kind { return KindExpectStandby }

func (*ExpectStandby) NeedsLevel() uint16 { return StandbyLevel }

func (x *ExpectStandby) layout(c *codec) { c.app(&x.App).backendNames(&x.Names) }

func (x *ExpectStandby) apply(c *tableState, _ uint64) Result {
	e := c.appIndex.find(x.App)
	switch {
	case c.level < StandbyLevel:
		return Result{Outcome: Refused}
	case e == nil || e.deleting:
		return Result{Outcome: NoApp}
	}

	e.standbyNames = slices.Clone(x.Names)
	for _, slot := range e.live {
		if b := c.backends.get(slot); !b.Draining && slices.Contains(x.Names, b.BackendName) {
			c.setRole(slot, RoleStandby)
		}
	}
	return Result{Outcome: Done}
}

func (c *tableState) setRole(slot uint32, role Role) {
	backend := *c.backends.get(slot)
	begins := role != RoleOpen && !backend.Draining
	backend.Draining, backend.Standby = role != RoleOpen, role == RoleStandby
	c.backends.set(slot, &backend)

	if role == RoleOpen {
		e := c.appIndex.find(backend.App)
		// Snapshots share the slice.
		e.standbyNames = slices.DeleteFunc(slices.Clone(e.standbyNames), func(name string) bool { return name == backend.BackendName })
	}
	if begins {
		c.reportRow(BackendDraining, storedRow{backend: slot})
	}
	c.recordChange(Change{Kind: BackendChanged, App: backend.App, Backend: backend.ID})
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

func (c *codec) backendNames(v *[]string) *codec {
	list(c, v, MaxStandbyNames, func(name *string) { c.text(name, MaxBackendName) })
	return c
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
