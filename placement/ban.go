package placement

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// These constants limit the number of bans and the sizes of their texts. Expired bans count until ExpireBans removes them.
const (
	MaxBans       = 100_000 // in the whole table
	MaxBansPerApp = 10_000
	MaxBanUser    = 255 // maximum size of Ban.User, in bytes
	MaxBanReason  = 64  // maximum size of Ban.Reason, in bytes
)

// banLevel is the feature level that introduced bans.
const banLevel = 2

// Ban excludes a user from all rooms of an app until it expires, and may give a reason.
type Ban struct {
	App     wire.AppID
	User    string
	Reason  string // optional text for the user
	Expires int64  // Unix time
}

// ActiveAt reports whether the ban is still in effect at the given Unix time.
func (b Ban) ActiveAt(now int64) bool { return now < b.Expires }

type banKey struct {
	app  wire.AppID
	user string
}

// banSet holds the bans of all apps, and counts them by app. It is separate from appEntry, because the table drops an unlisted app while
// the app has no backends.
type banSet struct {
	byUser    map[banKey]Ban
	appCounts map[wire.AppID]int
}

func (s *banSet) put(b Ban) Outcome {
	if b.User == "" {
		return Refused
	}
	key := banKey{b.App, b.User}
	if _, exists := s.byUser[key]; !exists {
		if len(s.byUser) >= MaxBans || s.appCounts[b.App] >= MaxBansPerApp {
			return Full
		}
		s.appCounts[b.App]++
	}
	s.byUser[key] = b
	return Done
}

func (s *banSet) remove(key banKey) Outcome {
	if _, exists := s.byUser[key]; !exists {
		return Stale
	}
	delete(s.byUser, key)
	s.appCounts[key.app]--
	if s.appCounts[key.app] == 0 {
		delete(s.appCounts, key.app)
	}
	return Done
}

func (s *banSet) removeMatching(match func(Ban) bool) {
	for key, b := range s.byUser {
		if match(b) {
			s.remove(key)
		}
	}
}

// ActiveBan returns the user's ban in an app, and reports whether the user has one that is in effect at the given Unix time.
func (t *Table) ActiveBan(app wire.AppID, user string, now int64) (Ban, bool) {
	c, done := t.readLock()
	defer done()
	b, ok := c.bans.byUser[banKey{app, user}]
	return b, ok && b.ActiveAt(now)
}

// BanCounts returns the number of bans of an app, and of all apps. Both include expired bans.
func (t *Table) BanCounts(app wire.AppID) (ofApp, total int) {
	c, done := t.readLock()
	defer done()
	return c.bans.appCounts[app], len(c.bans.byUser)
}

// Bans returns the bans for which match returns true, sorted by app and user. match must not call the table.
func (t *Table) Bans(match func(Ban) bool) (bans []Ban) {
	c, done := t.readLock()
	for _, b := range c.bans.byUser {
		if match(b) {
			bans = append(bans, b)
		}
	}
	done()
	slices.SortFunc(bans, compareBans)
	return bans
}

func compareBans(a, b Ban) int {
	return cmp.Or(bytes.Compare(a.App[:], b.App[:]), strings.Compare(a.User, b.User))
}

// PutBan is the command that creates or replaces a user's ban. The outcome is Full if the table would exceed MaxBans or MaxBansPerApp,
// NoApp if the app is unknown or being deleted, and Refused for an empty user or below banLevel.
type PutBan struct{ Ban }

func (*PutBan) Kind() Kind { return KindPutBan }

func (*PutBan) NeedsLevel() uint16 { return banLevel }

func (p *PutBan) layout(c *codec) { c.ban(&p.Ban) }

func (p *PutBan) apply(c *tableState, _ uint64) Result {
	if c.level < banLevel { // a snapshot would omit the ban
		return Result{Outcome: Refused}
	}
	if e := c.appIndex.find(p.App); e == nil || e.deleting {
		return Result{Outcome: NoApp}
	}
	outcome := c.bans.put(p.Ban)
	if outcome == Done {
		c.recordChange(Change{Kind: UserBanned, App: p.App})
	}
	return Result{Outcome: outcome}
}

// RemoveBan is the command that lifts a user's ban. The outcome is Stale if the user has no ban.
type RemoveBan struct {
	App  wire.AppID
	User string
}

func (*RemoveBan) Kind() Kind { return KindRemoveBan }

func (*RemoveBan) NeedsLevel() uint16 { return banLevel }

func (b *RemoveBan) layout(c *codec) { c.app(&b.App).text(&b.User, MaxBanUser) }

func (b *RemoveBan) apply(c *tableState, _ uint64) Result {
	return Result{Outcome: c.bans.remove(banKey{b.App, b.User})}
}

// ExpireBans is the command that removes all bans that have expired by the Unix time At.
type ExpireBans struct{ At int64 }

func (*ExpireBans) Kind() Kind { return KindExpireBans }

func (*ExpireBans) NeedsLevel() uint16 { return banLevel }

func (e *ExpireBans) layout(c *codec) { c.i64(&e.At) }

func (e *ExpireBans) apply(c *tableState, _ uint64) Result {
	c.bans.removeMatching(func(b Ban) bool { return !b.ActiveAt(e.At) })
	return Result{Outcome: Done}
}

func (c *codec) ban(b *Ban) *codec {
	return c.app(&b.App).text(&b.User, MaxBanUser).text(&b.Reason, MaxBanReason).i64(&b.Expires)
}

// appendBans appends the sorted bans as the last part of sectionRecords. The list has no count, so it adds no bytes below banLevel.
func (s *Snapshot) appendBans(dst []byte) []byte {
	for _, b := range slices.SortedFunc(maps.Values(s.bans), compareBans) {
		dst = appendTo(dst).ban(&b).b
	}
	return dst
}

func (s *restorer) readBan(in *codec) error {
	var b Ban
	in.ban(&b)
	_, twice := s.c.bans.byUser[banKey{b.App, b.User}]
	if twice || in.failed || s.c.level < banLevel || s.c.bans.put(b) != Done {
		return snapshotError("malformed ban in app %s", b.App)
	}
	return nil
}
