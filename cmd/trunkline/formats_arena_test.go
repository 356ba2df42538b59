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
		if release.Minor >= 9 { // earlier releases have no recordings
			t.Run(release.Commit+"/club", func(t *testing.T) { checkClubContinues(t, formats.Unpack(t, release.Commit)) })
		}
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

	n := startReleased(t, f, f.Path("data"))
	playScripts(t, secret,
		[]string{"arena.mjs", n.ports.Tunnel[0], f.Path("arena")},
		[]string{"arena-players.mjs", "http://" + n.ports.Client[0], f.Match})
}

// checkClubContinues covers recordings, parties, and an object in two places.
func checkClubContinues(t *testing.T, f *formats.Files) {
	n := startReleased(t, f, f.Path("data"))
	playScripts(t, formats.Secret("club"),
		[]string{"club.mjs", n.ports.Tunnel[0], f.Path("club"), "later"},
		[]string{"club-players.mjs", "http://" + n.ports.Client[0], "check", f.Squad})
}

// playScripts starts a backend, and waits for its players to succeed. Each is a script in test/formats/testdata, with its arguments.
func playScripts(t *testing.T, secret string, backend, players []string) {
	t.Helper()
	run := func(ctx context.Context, script []string) error {
		cmd := exec.CommandContext(ctx, "node", append([]string{"../../test/formats/testdata/" + script[0], "../.."}, script[1:]...)...)
		cmd.Env = append(os.Environ(), "APP_SECRET="+secret)
		cmd.Stderr = os.Stderr
		return cmd.Run()
	}
	testenv.Go(t, func(ctx context.Context) error { return run(ctx, backend) })

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	testenv.Check(t, run(ctx, players))
}
