//go:build e2e

package compat

import (
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func (a app) startMemoryBackend(t *testing.T, n *target, env ...string) *program {
	t.Helper()
	return startScript(t, "memory.mjs", append(env, "COORDINATOR_HOST="+n.tunnels.IP, "APP_SECRET="+a.Secret, "STORE_ID=store-1")...)
}

func (a app) playInNewRoom(t *testing.T, n *target) *player {
	t.Helper()
	room, token, user := a.newRoom(t, n)
	p := a.joinAs(t, n, room, token, user)
	p.checkEcho(t, "playing")
	return p
}

// Each process gets a new room, and then crashes on a player who follows the link of a room that an earlier process has lost.
// Without a limit, the new rooms would keep the backend crashing.
//
// Proves rule 16.10.
func TestServerSDKWithoutItsRoomsCrashesThreeTimes(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewDev), newApp()
	backend := a.startMemoryBackend(t, n)
	a.awaitBackend(t, n, isConnected)
	var lost []string
	for range 3 {
		room, _, _ := a.newRoom(t, n)
		lost = append(lost, room)
	}
	first := a.playInNewRoom(t, n)
	backend.Kill()
	crashes := func() {
		t.Helper()
		if err := backend.Wait(); err == nil {
			t.Fatal("the backend has ended without a crash")
		}
	}
	for range 2 { // the first player's room, and then that room in isolation
		backend = a.startMemoryBackend(t, n)
		crashes()
	}
	expectClose(t, first, 4000)
	backend = a.startMemoryBackend(t, n)
	a.awaitBackend(t, n, isConnected)
	second := a.playInNewRoom(t, n)
	third := a.join(t, n, lost[0])
	crashes()

	a.startMemoryBackend(t, n)
	expectClose(t, second, 4000)
	expectClose(t, third, 4000)
	for _, room := range lost[1:] {
		p := a.playInNewRoom(t, n)
		expectClose(t, a.join(t, n, room), 4000)
		p.checkEcho(t, "still playing")
	}
}

// Proves rule 18.4.
func TestServerSDKRoomsEndWithTheirBackend(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewDev), newApp()
	_, err := n.web.AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: a.Secret})
	harness.Check(t, err)
	_, err = n.web.CLI("apps", "set", a.ID, "--rooms-end-with-backend", "--admin", n.web.Admin)
	harness.Check(t, err)
	backend := a.startMemoryBackend(t, n, "UNKNOWN=ignore")
	a.awaitBackend(t, n, isConnected)
	empty, _, _ := a.newRoom(t, n)
	old := a.playInNewRoom(t, n)
	backend.Kill()
	expectClose(t, old, 4000)

	a.startMemoryBackend(t, n, "UNKNOWN=ignore")
	a.awaitBackend(t, n, isConnected)
	a.playInNewRoom(t, n)
	expectClose(t, a.join(t, n, empty), 4000)
}
