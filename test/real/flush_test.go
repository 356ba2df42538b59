//go:build e2e

package real

import (
	"context"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Proves rule 43.3.
func TestFlushDoesNotWaitForSaveEvery(t *testing.T) {
	t.Parallel()
	node, app := harness.NewDev(t).Start(), harness.NewApp("flush")
	attached := new(eventlog.Log[string])
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{node.Tunnel}, Plain: true, Secret: sdk.Secret(app.Secret), Store: store.Dir(t.TempDir()), SaveEvery: time.Hour,
		OnAttached: attached.Add,
	}, sdk.Handlers{Save: func(*sdk.Room) ([]byte, error) { return nil, nil }})
	testenv.Check(t, err)
	testenv.Serve(t, backend.Run)
	harness.WaitNext(t, "the backend to attach", attached)
	token, err := sdk.IssueToken(sdk.Secret(app.Secret), sdk.UserToken{User: "ann", Lifetime: time.Hour})
	testenv.Check(t, err)
	client, err := sdk.NewClient(sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, App: app.ID, Room: "arena", Token: token})
	testenv.Check(t, err)
	testenv.Go(t, client.Run)
	ctx, cancel := context.WithTimeout(t.Context(), harness.Timeout)
	defer cancel()
	for range 3 { // the first call begins before the client has connected
		testenv.Check(t, client.Send([]byte("shot")))
		testenv.Check(t, client.Flush(ctx))
	}
}
