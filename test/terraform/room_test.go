//go:build nightly

package terraform

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"log/slog"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

var (
	// insecureTLS skips verification, because the nodes cannot reach an ACME server and therefore use temporary
	// certificates.
	insecureTLS = &tls.Config{InsecureSkipVerify: true}
	discardLog  = slog.New(slog.DiscardHandler)
)

// startApp creates an app with an echo backend and a client. Both run until the test ends, and are configured with only the
// initial nodes' addresses.
func (d *deployment) startApp(t *testing.T) {
	harness.Check(t, json.Unmarshal([]byte(d.run(t, nodesSh, "ssh", d.nodeNames()[0], "trunkline", "apps", "create", "chat", "--json")), &d.app))
	var tunnels, urls []string
	for _, m := range d.cloud.runningMachines() {
		tunnels, urls = append(tunnels, m.addr+":7147"), append(urls, "wss://"+m.addr)
	}
	backend, err := sdk.NewBackend(sdk.BackendConfig{Addrs: tunnels, Secret: sdk.Secret(d.app.Secret), TLS: insecureTLS, Log: discardLog},
		sdk.Handlers{Message: func(_ *sdk.Room, from *sdk.Session, data []byte) { _ = from.Send(data) }})
	harness.Check(t, err)
	harness.Go(t, func(ctx context.Context) {
		if err := backend.Run(ctx); ctx.Err() == nil {
			t.Errorf("the backend stopped: %v", err)
		}
	})
	d.firstClient = connect(t, d.app, "lobby", urls...)
}

func connect(t *testing.T, app admin.CreatedApp, room string, urls ...string) *harness.Client {
	token, err := sdk.IssueToken(sdk.Secret(app.Secret), sdk.UserToken{User: rand.Text()})
	harness.Check(t, err)
	return harness.App{ID: app.ID}.Connect(t, sdk.ClientConfig{Addrs: urls, Room: room, Token: token, TLS: insecureTLS, Log: discardLog})
}

// checkEcho sends a unique message repeatedly until the backend echoes it.
func checkEcho(t *testing.T, c *harness.Client) {
	t.Helper()
	text := rand.Text()
	harness.WaitWithin(t, stepTimeout, "an echo", func() bool {
		c.SendText(t, text)
		return slices.Contains(c.Messages.All(), text)
	})
}
