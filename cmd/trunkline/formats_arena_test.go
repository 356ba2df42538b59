//go:build e2e

package main

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Proves rule 29.2.
func TestRealTimeRoomsOfEveryReleaseContinue(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node")
	if _, err := os.Stat("../../sdk/js/node_modules"); err != nil {
		testenv.SkipOrFail(t, "sdk/js has no node_modules; run npm ci there")
	}
	for _, release := range formats.Releases {
		if release.Minor < 8 { // these releases have no real-time rooms
			continue
		}
		t.Run(release.Commit, func(t *testing.T) { checkArenaContinues(t, formats.Unpack(t, release.Commit)) })
	}
}

func checkArenaContinues(t *testing.T, f *formats.Files) {
	secret := formats.Secret("arena")
	id := storedRoomID(t, formats.Backend{Secret: secret}, "arena:"+f.Match)
	room, err := store.ReadRoom(t.Context(), store.Dir(f.Path("arena")), id.String())
	testenv.Check(t, err)
	for _, part := range []string{`{"typedRoom":3,`, `"admitted":`, `"inputs":`, `"rateLimits":`} {
		if !strings.Contains(string(room.Content), part) {
			t.Fatalf("the stored room lacks %s: %s", part, room.Content)
		}
	}

	script := func(ctx context.Context, name string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "node", append([]string{"../../test/formats/testdata/" + name, "../.."}, args...)...)
		cmd.Env = append(os.Environ(), "APP_SECRET="+secret)
		cmd.Stderr = os.Stderr
		return cmd
	}
	n := startReleased(t, f, f.Path("data"))
	testenv.Go(t, func(ctx context.Context) error {
		return script(ctx, "arena.mjs", n.ports.Tunnel[0], f.Path("arena")).Run()
	})

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	testenv.Check(t, script(ctx, "arena-players.mjs", "http://"+n.ports.Client[0], f.Match).Run())
}
