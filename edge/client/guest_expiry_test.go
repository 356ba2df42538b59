package client

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/wire"
)

// methodAuth accepts the name of a login method as a token that lasts an hour.
type methodAuth struct{}

func (methodAuth) Verify(token []byte) (entrance.Claims, error) {
	grant := entrance.NewGrant([32]byte{}, string(token))
	return entrance.Claims{App: testApp, User: "ann", Grant: grant, Expires: time.Now().Add(time.Hour)}, nil
}

func TestOnlyAGuestsPlainWebSocketOutlivesItsToken(t *testing.T) {
	w := newFixture(t, withManualSweep, func(_ *Config, d *Deps, _ *fakeRouter) { d.Auth = methodAuth{} })
	account := w.dial("/agent/a?token=google")
	w.awaitSession()
	guest := w.dial("/agent/a?token=anonymous")
	guestSession := w.awaitSession()

	w.sweepAll(time.Now().Add(2 * time.Hour))

	account.expectClose(wire.CodeTokenExpired)
	guest.send(0x81, "still here")
	if got := guestSession.NextMessage(t); !strings.HasPrefix(got, "still here") {
		t.Errorf("the backend got %q from the guest", got)
	}
}
