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
