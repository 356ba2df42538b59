//go:build e2e

package transports

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// newVersion is the version of the echoing backend. It needs escaping in a URL.
const oldVersion, newVersion = "1.0", "2.0+b"

// requireNewVersion makes the players join a new room during a rollout.
func requireNewVersion(t *testing.T, b *backend) {
	startRollout(t, b)
	b.requiredVersion = newVersion
}

// requireOldVersion makes old players join a room that was created for the new version.
func requireOldVersion(t *testing.T, b *backend) {
	startRollout(t, b)
	b.createdRoom, b.requiredVersion = createOnNewVersion(t, b, b.layout.javaScript), oldVersion
}

// startRollout adds an old backend that rejects all clients. The old backend has fewer rooms than b, so the leader would
// choose the old backend for a room without a requirement.
func startRollout(t *testing.T, b *backend) {
	reject := func(*sdk.Room, *sdk.Session) error { return errors.New("the client has reached the old backend") }
	b.app.StartVersionedBackend(t, oldVersion, sdk.Handlers{Join: reject}, b.layout.backend.TunnelAddrs()...)
	harness.WaitFor(t, "the clients' node to list the old version", func() bool {
		list, _ := b.layout.clients[0].AdminAPI().Backends(t.Context(), b.app.ID)
		return len(list) == 2 && list[1].Version == oldVersion
	})
	createOnNewVersion(t, b, false)
}

func createOnNewVersion(t *testing.T, b *backend, javaScript bool) string {
	node := b.layout.clients[0]
	api, token := node.API(b.app), b.app.IssueToken(t, node, "creator")
	if !javaScript {
		api.BackendVersion = newVersion
		room, err := api.Create(harness.Context(t), token, nil)
		harness.Check(t, err)
		return room
	}
	options, _ := json.Marshal(map[string]string{"nodes": api.URL, "app": api.App, "token": token, "backendVersion": newVersion})
	cmd := exec.Command("node", "testdata/create.mjs")
	cmd.Env, cmd.Stderr = append(os.Environ(), "CREATE_OPTIONS="+string(options)), t.Output()
	room, err := cmd.Output()
	harness.Check(t, err)
	return string(room)
}

func checkRequiredVersion(ctx context.Context, p *player) error { return p.roundTrip(ctx, "hello") }
