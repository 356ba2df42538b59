package client

import (
	"testing"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestUnlistedAppsLeaveSessionsForListedOnes(t *testing.T) {
	listed, other := &client{app: wire.AppID{1}}, &client{app: wire.AppID{2}}
	w := newFixture(t, func(c *Config, d *Deps, _ *fakeRouter) {
		c.UnlistedConns, d.IsListed = 1, func(app wire.AppID) bool { return app == listed.app }
	})
	acquire := func(c *client) bool {
		var refusal string
		c.places, refusal = w.srv.apps.Acquire(c.app, w.srv.apps.ConsumerOf(&entrance.JoinRequest{App: c.app}))
		return refusal == ""
	}
	release := func(c *client) { w.srv.apps.Release(c.app, c.places) }
	if !acquire(other) || !acquire(listed) {
		t.Fatal("want a session for the first unlisted app and for the listed one")
	}
	for transport, connect := range transports {
		if got := connect(w, goodToken)(); got != (closeInfo{wire.CodeTryLater, "Too many connections of unlisted apps; the limit is 1; see 'trunkline apps create'"}) {
			t.Errorf("%s: the client of a second unlisted app received %v", transport, got)
		}
	}
	release(other)
	release(listed)
	w.joinD()
}

// Rule 40.2: The last tenth of an app's sessions and rooms, and of a room's requests, is shared out.
func TestOneUserLeavesSessionsForOthers(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.ConnsPerApp = 100 })
	join := func(user string) *wsConn {
		c := w.dial("/connect/" + testApp.String())
		c.send(0x82, `{"stateId":"abc","token":"good.`+user+`.x"}`)
		return c
	}
	for range 93 {
		join("eve").expect(0x82, "")
	}
	join("eve").expectClose(wire.CodeTryLater)
	join("ann").expect(0x82, "")
}
