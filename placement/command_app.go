package placement

import (
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// SetApp is the command that creates an app on behalf of an operator, or replaces all secrets and settings of an existing app. In both
// cases it sets App.Listed. The outcome is Stale unless the app has the expected version.
type SetApp struct {
	App      wire.AppID
	Expect   uint64   // expected App.Version, or 0 if the app is not listed yet
	Secrets  []Secret // 1 to MaxSecrets entries
	Settings AppSettings
}

func (*SetApp) Kind() Kind { return KindSetApp }

func (s *SetApp) layout(c *codec) {
	c.app(&s.App).u64(&s.Expect).secrets(&s.Secrets).settings(&s.Settings)
}

func (s *SetApp) apply(c *tableState, index uint64) Result {
	if len(s.Secrets) == 0 {
		return Result{Outcome: Refused}
	}
	e := c.appIndex.find(s.App)
	switch {
	case e == nil && s.Expect != 0, e != nil && e.version != s.Expect:
		return Result{Outcome: Stale}
	case e != nil && e.deleting:
		return Result{Outcome: NoApp}
	case e == nil:
		e = c.addApp(s.App)
	}

	c.clearIdle(e)
	c.listed.remove(e)
	e.listed = true
	e.version = index
	e.secrets = s.Secrets
	e.settings = s.Settings
	c.listed.add(e)
	c.recordChange(Change{Kind: AppChanged, App: s.App})
	return Result{Outcome: Done}
}

// DeleteApp is the command that deletes an app: it marks the app's backends as gone, and blocks new registrations. It removes the app's
// secrets, settings, bans, routes, reminders, memos and homes. The app stays in the table until its last row is removed. The outcome is
// Stale unless the app has the expected version.
type DeleteApp struct {
	App    wire.AppID
	Expect uint64 // expected App.Version
}

func (*DeleteApp) Kind() Kind { return KindDeleteApp }

func (d *DeleteApp) layout(c *codec) { c.app(&d.App).u64(&d.Expect) }

func (d *DeleteApp) apply(c *tableState, _ uint64) Result {
	e := c.appIndex.find(d.App)
	switch {
	case e == nil || e.deleting:
		return Result{Outcome: NoApp}
	case e.version != d.Expect:
		return Result{Outcome: Stale}
	}

	c.clearIdle(e)
	c.listed.remove(e)
	e.indexed.Store(false)
	e.deleting = true
	e.listed = false
	e.secrets = nil
	e.settings = AppSettings{}

	e.reminders = nil
	e.retries = nil
	e.resting = 0
	e.memos = nil
	e.homes = nil
	e.scans = nil

	if c.bans.appCounts[d.App] > 0 {
		c.bans.removeMatching(func(b Ban) bool { return b.App == d.App })
	}
	c.removeRoutes(func(r Route) bool { return r.App == d.App })
	c.recordChange(Change{Kind: AppRemoved, App: d.App})

	// markGone removes each backend from e.live, so iterate over a copy. It also retires an unused app after the last backend.
	live := slices.Clone(e.live)
	for _, slot := range live {
		c.markGone(slot)
	}
	if len(live) == 0 {
		c.retireIfUnused(e)
	}
	return Result{Outcome: Done}
}

func (c *codec) secrets(v *[]Secret) *codec {
	n := uint8(len(*v))
	if c.u8(&n, MaxSecrets); !c.writing && n > 0 {
		*v = make([]Secret, n)
	}
	for i := range *v {
		c.array((*v)[i].Hash[:]).array((*v)[i].Key[:])
	}
	return c
}

func (c *codec) settings(s *AppSettings) *codec {
	c.text(&s.Name, MaxName).u64(&s.MaxRooms).u32(&s.MaxMessage).u32(&s.MaxConns)
	return c.bool(&s.Greeting).u8((*uint8)(&s.URLTokens), uint8(Off)).bytes((*[]byte)(&s.PinnedLogin), MaxLogin)
}

// FollowLevel is the feature level from which the table stores AppSettings.FollowPlayers.
const FollowLevel = 2

// SetFollowingApp is a SetApp that also turns on AppSettings.FollowPlayers. A plain SetApp turns the setting off.
type SetFollowingApp struct{ SetApp }

func (*SetFollowingApp) Kind() Kind { return KindSetFollowingApp }

func (*SetFollowingApp) NeedsLevel() uint16 { return FollowLevel }

func (s *SetFollowingApp) apply(c *tableState, index uint64) Result {
	if c.level < FollowLevel {
		return Result{Outcome: Refused}
	}
	set := s.SetApp
	set.Settings.FollowPlayers = true
	return set.apply(c, index)
}

// Command returns the simplest command that stores all of the app's settings: the SetApp itself, or a variant that has the newer ones.
func (s *SetApp) Command() Command {
	switch {
	case s.Settings.MaxBody != 0 || s.Settings.Compression:
		return &SetAppHTTP{SetAppOptions{*s}}
	case s.Settings.RoomsEndWithBackend || s.Settings.ServeWithoutQuorum:
		return &SetAppOptions{*s}
	case s.Settings.FollowPlayers:
		return &SetFollowingApp{*s}
	}
	return s
}

// OptionsLevel is the feature level from which the table stores AppSettings.RoomsEndWithBackend and ServeWithoutQuorum.
const OptionsLevel = 3

// SetAppOptions is a SetApp that also stores FollowPlayers, RoomsEndWithBackend and ServeWithoutQuorum, which a plain SetApp turns off.
type SetAppOptions struct{ SetApp }

func (*SetAppOptions) Kind() Kind { return KindSetAppOptions }

func (*SetAppOptions) NeedsLevel() uint16 { return OptionsLevel }

func (s *SetAppOptions) layout(c *codec) {
	s.SetApp.layout(c)
	c.bool(&s.Settings.FollowPlayers).bool(&s.Settings.RoomsEndWithBackend).bool(&s.Settings.ServeWithoutQuorum)
}

func (s *SetAppOptions) apply(c *tableState, index uint64) Result {
	if c.level < OptionsLevel {
		return Result{Outcome: Refused}
	}
	return s.SetApp.apply(c, index)
}

// HTTPSettingsLevel is the feature level from which the table stores AppSettings.MaxBody and Compression.
const HTTPSettingsLevel = 4

// SetAppHTTP is a SetAppOptions that also stores AppSettings.MaxBody and Compression.
type SetAppHTTP struct{ SetAppOptions }

func (*SetAppHTTP) Kind() Kind { return KindSetAppHTTP }

func (*SetAppHTTP) NeedsLevel() uint16 { return HTTPSettingsLevel }

func (s *SetAppHTTP) layout(c *codec) {
	s.SetAppOptions.layout(c)
	c.u64(&s.Settings.MaxBody).bool(&s.Settings.Compression)
}

func (s *SetAppHTTP) apply(c *tableState, index uint64) Result {
	if c.level < HTTPSettingsLevel {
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

// AnyAppServesWithoutQuorum reports whether any app that is not being deleted has AppSettings.ServeWithoutQuorum. It scans all apps.
func (t *Table) AnyAppServesWithoutQuorum() bool {
	return len(t.apps(func(e *appEntry) bool { return !e.deleting && e.settings.ServeWithoutQuorum })) > 0
}

// FillKeyLevel is the feature level that adds FillKey.
const FillKeyLevel = 3

// FillKey is the command that stores the public key of an app's secret that the table knows only by its hash, and gives a listed app a new
// version. The outcome is NoApp for an unknown app, and Stale unless App.LacksKey reports true for the secret.
type FillKey struct {
	App    wire.AppID
	Secret Secret
}

func (*FillKey) Kind() Kind { return KindFillKey }

func (*FillKey) NeedsLevel() uint16 { return FillKeyLevel }

func (f *FillKey) layout(c *codec) { c.app(&f.App).array(f.Secret.Hash[:]).array(f.Secret.Key[:]) }

func (f *FillKey) apply(c *tableState, index uint64) Result {
	if c.level < FillKeyLevel {
		return Result{Outcome: Refused}
	}

	e := c.appIndex.find(f.App)
	if e == nil {
		return Result{Outcome: NoApp}
	}
	i := slices.Index(e.secrets, Secret{Hash: f.Secret.Hash})
	if i < 0 {
		return Result{Outcome: Stale}
	}

	e.secrets = slices.Clone(e.secrets) // readers and snapshots share the slice
	e.secrets[i] = f.Secret
	if e.listed {
		e.version = index // a concurrent SetApp would otherwise drop the key
	}
	c.recordChange(Change{Kind: AppChanged, App: f.App})
	return Result{Outcome: Done}
}

// LacksKey reports whether the app has a secret with the given hash, but not the secret's public key.
func (a *App) LacksKey(hash [32]byte) bool { return slices.Contains(a.Secrets, Secret{Hash: hash}) }
