package placement

import "github.com/trunkline-edge/trunkline/wire"

// OptionsLevel is the feature level from which the table stores AppSettings.RoomsEndWithBackend and ServeWithoutQuorum.
const OptionsLevel = 3

// SetAppOptions is a SetApp that also stores the settings which a plain SetApp turns off.
type SetAppOptions struct{ SetApp }

func (*SetAppOptions) Kind() Kind { return KindSetAppOptions }

func (*SetAppOptions) NeedsLevel() uint16 { return OptionsLevel }

func (s *SetAppOptions) append(dst []byte) []byte {
	dst = appendBool(s.SetApp.append(dst), s.Settings.FollowPlayers)
	return appendBool(appendBool(dst, s.Settings.RoomsEndWithBackend), s.Settings.ServeWithoutQuorum)
}

func (s *SetAppOptions) decode(r *reader) {
	s.SetApp.decode(r)
	s.Settings.FollowPlayers, s.Settings.RoomsEndWithBackend, s.Settings.ServeWithoutQuorum = r.bool(), r.bool(), r.bool()
}

func (s *SetAppOptions) apply(c *tableState, index uint64) Result {
	if c.level < OptionsLevel {
		return Result{Outcome: Refused}
	}
	return s.SetApp.apply(c, index)
}

// ServesWithoutQuorum reports whether an app has AppSettings.ServeWithoutQuorum. It does not allocate.
func (t *Table) ServesWithoutQuorum(app wire.AppID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.state.Load().servesWithoutQuorum(app)
}

// BackendServesWithoutQuorum is like ServesWithoutQuorum, for the app of a backend.
func (t *Table) BackendServesWithoutQuorum(id wire.BackendID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	c := t.state.Load()
	slot, known := c.byID[id]
	return known && c.servesWithoutQuorum(c.backend(slot).App)
}

func (c *tableState) servesWithoutQuorum(app wire.AppID) bool {
	e := c.appIndex.find(app)
	return e != nil && !e.deleting && e.settings.ServeWithoutQuorum
}

// AnyAppServesWithoutQuorum scans all apps for AppSettings.ServeWithoutQuorum.
func (t *Table) AnyAppServesWithoutQuorum() bool {
	return len(t.apps(func(e *appEntry) bool { return !e.deleting && e.settings.ServeWithoutQuorum })) > 0
}
