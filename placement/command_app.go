package placement

import (
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// SetApp creates an app on behalf of an operator, or replaces all secrets and settings of an existing app. In both cases it
// sets App.Listed.
type SetApp struct {
	App      wire.AppID
	Expect   uint64   // expected App.Version, or 0 if the app is not listed yet
	Secrets  []Secret // 1 to MaxSecrets entries
	Settings AppSettings
}

func (*SetApp) Kind() Kind { return KindSetApp }

func (s *SetApp) append(dst []byte) []byte {
	dst = appendU64(append(dst, s.App[:]...), s.Expect)
	return appendSettings(appendSecrets(dst, s.Secrets), &s.Settings)
}

func (s *SetApp) decode(r *reader) {
	s.App, s.Expect = r.app(), r.u64()
	s.Secrets, s.Settings = r.secrets(), r.settings()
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
	e.listed, e.version = true, index
	e.secrets, e.settings = s.Secrets, s.Settings
	c.listed.add(e)
	c.recordChange(Change{Kind: AppChanged, App: s.App})
	return Result{Outcome: Done}
}

// DeleteApp marks an app's backends as gone, lifts its bans and blocks new registrations. The app stays in the table until
// its last row is removed.
type DeleteApp struct {
	App    wire.AppID
	Expect uint64 // expected App.Version
}

func (*DeleteApp) Kind() Kind { return KindDeleteApp }

func (d *DeleteApp) append(dst []byte) []byte {
	return appendU64(append(dst, d.App[:]...), d.Expect)
}

func (d *DeleteApp) decode(r *reader) { d.App, d.Expect = r.app(), r.u64() }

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
	e.deleting, e.listed, e.secrets, e.settings = true, false, nil, AppSettings{}
	if c.bans.appCounts[d.App] > 0 {
		c.bans.removeMatching(func(b Ban) bool { return b.App == d.App })
	}
	c.recordChange(Change{Kind: AppRemoved, App: d.App})
	live := slices.Clone(e.live)
	for _, slot := range live {
		c.markGone(slot)
	}
	if len(live) == 0 {
		c.retireIfUnused(e)
	}
	return Result{Outcome: Done}
}

func appendSecrets(dst []byte, secrets []Secret) []byte {
	dst = append(dst, byte(len(secrets)))
	for i := range secrets {
		dst = append(append(dst, secrets[i].Hash[:]...), secrets[i].Key[:]...)
	}
	return dst
}

func (r *reader) secrets() []Secret {
	n := int(r.u8AtMost(MaxSecrets))
	if n == 0 || r.failed {
		return nil
	}
	secrets := make([]Secret, n)
	for i := range secrets {
		secrets[i] = Secret{Hash: r.hash(), Key: r.hash()}
	}
	return secrets
}

func appendSettings(dst []byte, s *AppSettings) []byte {
	dst = appendU64(appendText(dst, s.Name), s.MaxRooms)
	dst = appendU32(appendU32(dst, s.MaxMessage), s.MaxConns)
	dst = append(appendBool(dst, s.Greeting), byte(s.URLTokens))
	return appendText(dst, s.PinnedLogin)
}

func (r *reader) settings() AppSettings {
	return AppSettings{
		Name: r.text(MaxName), MaxRooms: r.u64(), MaxMessage: r.u32(), MaxConns: r.u32(),
		Greeting: r.bool(), URLTokens: Switch(r.u8AtMost(uint8(Off))), PinnedLogin: r.bytes(MaxLogin),
	}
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

// Command returns the command that stores all of s.Settings.
func (s *SetApp) Command() Command {
	switch {
	case s.Settings.RoomsEndWithBackend || s.Settings.ServeWithoutQuorum:
		return &SetAppOptions{*s}
	case s.Settings.FollowPlayers:
		return &SetFollowingApp{*s}
	}
	return s
}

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

// FillKeyLevel is the feature level that adds FillKey.
const FillKeyLevel = 3

// FillKey stores the public key of a secret that the table knows only by its hash. The outcome is Stale unless
// App.LacksKey reports true for the secret.
type FillKey struct {
	App    wire.AppID
	Secret Secret
}

func (*FillKey) Kind() Kind { return KindFillKey }

func (*FillKey) NeedsLevel() uint16 { return FillKeyLevel }

func (f *FillKey) append(dst []byte) []byte {
	return append(append(append(dst, f.App[:]...), f.Secret.Hash[:]...), f.Secret.Key[:]...)
}

func (f *FillKey) decode(r *reader) { f.App, f.Secret = r.app(), Secret{Hash: r.hash(), Key: r.hash()} }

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
