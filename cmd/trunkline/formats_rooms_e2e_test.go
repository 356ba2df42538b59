//go:build e2e

package main

import (
	"context"
	"os"
	"os/exec"
	"testing"

	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// storeReaders start a backend on each current SDK.
var storeReaders = map[string]func(*testing.T, formats.Backend){"go": startGoBackend, "js": startJSBackend}

func TestStoredRoomsOfEveryReleaseContinueInJavaScript(t *testing.T) {
	t.Parallel()
	checkStoredRoomsContinue(t, startJSBackend)
}

func startJSBackend(t *testing.T, b formats.Backend) {
	testenv.NeedTools(t, "node")
	testenv.Go(t, func(ctx context.Context) error {
		cmd := exec.CommandContext(ctx, "node", "../../test/formats/testdata/backend.mjs", b.Tunnel, b.Secret, b.Store)
		cmd.Stderr = os.Stderr
		return cmd.Run()
	})
}
