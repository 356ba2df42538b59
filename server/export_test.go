package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestConsoleAndDisconnectsGetEventsWithUsageOff(t *testing.T) {
	t.Parallel()
	cfg := loopbackConfig()
	cfg.Usage = "off"
	n, c := startNodeWith(t, cfg)
	app := createApp(t, c, "game")
	app.StartBackend(t, sdk.Handlers{}, n.sockets.addr("tunnel"))
	token, err := c.MintToken(t.Context(), app.ID, admin.TokenRequest{User: "ann"})
	harness.Check(t, err)
	ann := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.sockets.addr("client")}, Room: "lobby", Token: token.Token})
	harness.WaitNext(t, "the join", &ann.Connects)
	harness.WaitFor(t, "the ban", func() bool {
		return errOf(c.BanUser(t.Context(), app.ID, admin.BanRequest{User: "ann", DurationSeconds: 3600})) == nil
	})
	harness.WaitFor(t, "the disconnect", func() bool {
		ended, _ := c.Disconnects(t.Context(), admin.Filter{User: "ann"})
		return ended.Total > 0
	})
	harness.WaitFor(t, "the backend in the app's feed", func() bool {
		feed, _ := n.api.Live.Next(t.Context(), app.ID, time.Time{})
		return slices.ContainsFunc(feed.Events, func(e admin.LiveEvent) bool { return strings.HasSuffix(e.Text, " connected to node n1.") })
	})
}
