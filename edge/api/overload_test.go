package api

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/overload"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Proves rule untrusted.5.
func TestOverloadedNodeRefusesLoginsButRenewsTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := overload.NewSlots(1, nil)
		load := overload.NewMonitor(slots, func() time.Duration { return time.Second }, slog.New(slog.DiscardHandler))
		r := newTestAPI(t, func(_ *Config, d *Deps) { d.Slots, d.Load = slots, load })
		testenv.Serve(t, load.Run)
		testenv.WaitFor(t, "the node is overloaded", load.IsOverloaded)
		checkResponse(t, "login", r.do("POST", "/"+testApp.String()+"/login/anonymous", ""), 503, "not_ready")
		checkResponse(t, "renewal", r.do("POST", "/"+testApp.String()+"/renew", "{}", "Authorization", r.token(testApp, "ann")), 200, "")
	})
}
