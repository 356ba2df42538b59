//go:build e2e

package real

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Rule developers.4: The JavaScript client needs only React Native's globals.
func TestClientRunsWithTheGlobalsOfReactNative(t *testing.T) {
	t.Parallel()
	needPackages(t)
	node := harness.NewLocalDev(t).Start()
	harness.DevApp.StartBackend(t, sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, data []byte) error {
			r.Data = string(data)
			return nil
		},
		Join: func(r *sdk.Room, s *sdk.Session) error {
			return s.Send(fmt.Appendf(nil, "data %q, version %q", r.Data, s.Info().Version))
		},
		Message: func(_ *sdk.Room, from *sdk.Session, data []byte) {
			if string(data) == "kick" {
				_ = from.Close(4600, "adiós")
				return
			}
			_ = from.Send(data)
		},
	}, node.Tunnel)

	app := exec.CommandContext(harness.Context(t), "node", "react_native_app.mjs", "http://"+node.Client, harness.DevApp.ID)
	if output, err := app.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
}
