package client

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestUnlistedAppsLeaveSessionsForListedOnes(t *testing.T) {
	s := newFixture(t, func(c *Config, d *Deps, _ *fakeRouter) {
		c.UnlistedConns, d.IsListed = 1, func(app wire.AppID) bool { return app == testApp }
	}).srv
	first, second, listed := &client{app: wire.AppID{1}}, &client{app: wire.AppID{2}}, &client{app: testApp}
	if !s.acquireSession(first) || s.acquireSession(second) || !s.acquireSession(listed) {
		t.Fatal("want a session for the first unlisted app and for the listed one")
	}
	s.releaseSession(first)
	if !s.acquireSession(second) {
		t.Fatal("the ended session still counts")
	}
	s.releaseSession(second)
	s.releaseSession(listed)
}
