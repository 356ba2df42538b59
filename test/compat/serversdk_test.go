//go:build e2e

package compat

import (
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// This test exercises the callbacks and send methods of Hathora's server SDK in a room with three users.
func TestServerSDKRunsARoom(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewDev), newApp()
	backend := a.startBackend(t, n, "store-1")
	token, creator := a.Login(t, n.web, "")

	const secret = "canary-payload-create"
	room := a.CreateRoom(t, n.web, token, []byte(secret))
	created := backend.await(t, "newState", isEvent("newState"))
	if created.Room != room || created.User != creator || created.Hex != hex.EncodeToString([]byte(secret)) {
		t.Fatalf("newState was called with %+v, want room %s of %s", created, room, creator)
	}

	alice := a.joinAs(t, n, room, token, creator)
	backend.await(t, "subscribeUser", isUserEvent("subscribe", room, creator))
	bob, carol := a.join(t, n, room), a.join(t, n, room)
	backend.await(t, "bob", isUserEvent("subscribe", room, bob.user))
	backend.await(t, "carol", isUserEvent("subscribe", room, carol.user))

	alice.send(t, "echo to me alone")
	backend.await(t, "onMessage", isMessage("echo to me alone"))
	alice.expect(t, "to me alone")
	bob.send(t, "all together")
	for _, p := range []*player{alice, bob, carol} {
		p.expect(t, "together")
	}
	backend.runCommand(t, map[string]any{"do": "send", "room": room, "user": carol.user, "hex": ""})
	carol.expect(t, "")

	bob.Close()
	backend.await(t, "unsubscribeUser", isUserEvent("unsubscribe", room, bob.user))
	if users := backend.runCommand(t, map[string]any{"do": "subscribers", "room": room}).Users; slices.Contains(users, bob.user) || len(users) != 2 {
		t.Errorf("the SDK lists %v, want alice and carol", users)
	}
	carol.send(t, "all still here")
	alice.expect(t, "still here")
	carol.expect(t, "still here")
}

// After a kick, the room stays on its backend and the other users stay connected.
func TestServerSDKKickDoesNotMoveTheRoom(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewDev), newApp()
	stores := []string{"store-1", "store-2", "store-3"}
	for _, store := range stores {
		a.startBackend(t, n, store)
	}
	room, token, creator := a.newRoom(t, n)
	first := a.joinAs(t, n, room, token, creator)
	before := first.backendName(t)

	players := []*player{first}
	for range 19 {
		players = append(players, a.join(t, n, room))
	}
	players[7].send(t, "kick")
	expectClose(t, players[7], 4000)

	again := a.joinAs(t, n, room, players[7].token, players[7].user)
	for _, late := range []*player{a.join(t, n, room), again} {
		if where := late.backendName(t); where != before {
			t.Errorf("after a kick the next joiner is at %s, the room was at %s", where, before)
		}
	}
	for i, p := range players {
		if i != 7 {
			p.checkEcho(t, "still here")
		}
	}
}

// A backend is killed while it is sending, and restarts with the same storeId. Its clients stay connected and are subscribed
// again.
func TestServerSDKKilledComesBackUnderTheSameName(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewDev), newApp()
	env := []string{"CHATTER_MS=2", "WELCOME=welcome"}
	backend := a.startBackend(t, n, "store-1", env...)
	room, token, user := a.newRoom(t, n)
	players := []*player{a.joinAs(t, n, room, token, user), a.join(t, n, room), a.join(t, n, room)}
	for _, p := range players {
		p.expectSkipping(t, "welcome store-1", isChatter)
	}

	backend.Kill()
	backend = a.startBackend(t, n, "store-1", env...)
	for _, p := range players {
		backend.awaitFrom(t, 0, "subscribeUser", isUserEvent("subscribe", room, p.user))
		p.expectSkipping(t, "welcome store-1", isChatter)
		p.send(t, "echo there you are")
		p.expectSkipping(t, "there you are", isChatter)
	}
	if again := backend.events("newState"); len(again) > 0 {
		t.Errorf("NEW_STATE was sent again for a room that exists: %+v", again)
	}
}

// When Hathora's server SDK reconnects, it sends its queued frames before the registration.
func TestServerSDKFramesBeforeTheRegistration(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewServe, "--legacy-grace", "10s"), newApp()
	const name = "node.invalid"
	backend := a.startBackend(t, n, "store-1", "CHATTER_MS=1", "COORDINATOR_HOST="+name, "LOOKUP="+name+"="+n.tunnels.IP, "LOOKUP_MS=40")
	room, token, user := a.newRoom(t, n)
	a.joinAs(t, n, room, token, user)
	backend.await(t, "subscribeUser", isUserEvent("subscribe", room, user))

	n.stop(syscall.SIGTERM)
	backend.await(t, "the SDK to notice", isEvent("unsubscribe"))
	n.nodes.StartTogether()
	backend.await(t, "the SDK to reconnect", func(e event) bool { return e.Text == "Reconnected to coordinator" })

	p := a.joinAs(t, n, room, token, user)
	backend.await(t, "subscribeUser after the restart", isUserEvent("subscribe", room, user))
	p.send(t, "echo again")
	p.expectSkipping(t, "again", isChatter)
}

// After the node restarts, existing tokens remain valid and every room stays on its backend.
func TestNodeRestartsUnderLiveClients(t *testing.T) {
	t.Parallel()
	t.Run("stopped", func(t *testing.T) { checkRestart(t, syscall.SIGTERM) })
	t.Run("killed", func(t *testing.T) { checkRestart(t, syscall.SIGKILL) })
}

func checkRestart(t *testing.T, signal syscall.Signal) {
	n, a := startTarget(t, harness.NewServe, "--legacy-grace", "10s"), newApp()
	backends := []*program{a.startBackend(t, n, "store-1"), a.startBackend(t, n, "store-2")}
	type member struct {
		token, user, room, backend string
	}
	var members []member
	for i := range 6 {
		token, user := a.Login(t, n.web, "")
		room := a.CreateRoom(t, n.web, token, []byte{byte(i)})
		p := a.joinAs(t, n, room, token, user)
		members = append(members, member{token, user, room, p.backendName(t)})
	}

	n.stop(signal)
	n.nodes.StartTogether()

	// The clients reconnect first, because the backends wait one to two seconds before retrying.
	for _, s := range members {
		p := a.joinAs(t, n, s.room, s.token, s.user)
		if where := p.backendName(t); where != s.backend {
			t.Errorf("after a restart the room of %s is at %s, it was at %s", s.user, where, s.backend)
		}
		p.checkEcho(t, "again")
	}
	for _, b := range backends {
		creates := map[string]int{}
		for _, e := range b.events("newState") {
			creates[e.Room]++
		}
		for room, times := range creates {
			if times > 1 {
				t.Errorf("NEW_STATE was sent %d times for %s", times, room)
			}
		}
	}
}

// If two processes use the same storeId, the second takes over the rooms only after the first has died.
func TestTwoProcessesWithOneBackendName(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewDev), newApp()
	first := a.startBackend(t, n, "store-1")
	room, token, user := a.newRoom(t, n)
	p := a.joinAs(t, n, room, token, user)
	p.checkEcho(t, "before")

	second := a.startBackend(t, n, "store-1")
	second.await(t, "the second process to be rejected", func(e event) bool {
		return strings.HasPrefix(e.Text, "Coordinator connection closed")
	})
	p.checkEcho(t, "during")
	if stolen := second.events("subscribe"); len(stolen) > 0 {
		t.Fatalf("the second process received users while the first is running: %+v", stolen)
	}

	first.Kill()
	second.await(t, "the second to take over", isUserEvent("subscribe", room, user))
	p.checkEcho(t, "after")
}

// One of three backends dies. Its rooms move to the surviving backends, and all clients stay connected.
func TestRoomsOfADeadServerSDKMove(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewDev), newApp()
	stores := map[string]*program{}
	for _, store := range []string{"store-1", "store-2", "store-3"} {
		stores[store] = a.startBackend(t, n, store, "WELCOME=at")
	}
	type member struct {
		*player
		backend string
	}
	welcome := func(p *player) string {
		store, _ := strings.CutPrefix(string(p.next(t, "the welcome").Data), "at ")
		return store
	}
	var members []member
	for range 12 {
		token, user := a.Login(t, n.web, "")
		p := a.joinAs(t, n, a.CreateRoom(t, n.web, token, nil), token, user)
		members = append(members, member{p, welcome(p)})
	}
	dead := members[0].backend
	stores[dead].Kill()
	for _, s := range members {
		if s.backend == dead {
			// The new backend receives SUBSCRIBE and sends its welcome message.
			if now := welcome(s.player); now == dead || stores[now] == nil {
				t.Errorf("a room of %s was welcomed by %q", dead, now)
			}
		} else if where := s.backendName(t); where != s.backend {
			t.Errorf("a room moved from the live backend %s to %s", s.backend, where)
		}
		s.checkEcho(t, "still connected")
	}
}

func TestCreateBodiesArriveVerbatim(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewDev), newApp()
	backend := a.startBackend(t, n, "store-1")
	token, user := a.Login(t, n.web, "")
	a.CreateRoom(t, n.web, token, []byte("first, so that the backend is there"))
	backend.await(t, "newState", isEvent("newState"))

	for kind, want := range map[string]string{
		"plain":  "010203",
		"empty":  "",
		"writer": "010203" + strings.Repeat("00", 61),
	} {
		t.Run(kind, func(t *testing.T) {
			poster := startScript(t, "create.mjs", "API_BASE="+n.httpURL(), "APP_ID="+a.ID, "TOKEN="+token, "KIND="+kind)
			answer := poster.await(t, "the answer", isEvent("created"))
			if answer.Status != 200 {
				t.Fatalf("create returned status %d", answer.Status)
			}
			if id, err := strconv.ParseUint(answer.StateID, 36, 64); err != nil || id == 0 {
				t.Errorf("create returned the ID %q (%v)", answer.StateID, err)
			}
			created := backend.await(t, "newState", func(e event) bool { return e.Event == "newState" && e.Room == answer.StateID })
			if created.Hex != want || created.User != user {
				t.Errorf("newState got %q of %s, want %q of %s", created.Hex, created.User, want, user)
			}
		})
	}
}

// A user joins from two browser tabs, and both tabs receive the user's messages. The user leaves when the last tab closes.
func TestTwoTabsOfOneUser(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewDev), newApp()
	backend := a.startBackend(t, n, "store-1", "WELCOME=snapshot")
	room, token, user := a.newRoom(t, n)

	one := a.joinAs(t, n, room, token, user)
	one.expect(t, "snapshot store-1")
	two := a.joinAs(t, n, room, token, user)
	two.expect(t, "snapshot store-1")
	one.expect(t, "snapshot store-1") // the backend addresses users, so the first tab also receives this snapshot

	one.send(t, "echo both")
	one.expect(t, "both")
	two.expect(t, "both")

	one.Close()
	two.checkEcho(t, "alone")
	if left := backend.events("unsubscribe"); len(left) > 0 {
		t.Errorf("the user was unsubscribed with a tab open: %+v", left)
	}
	two.Close()
	backend.await(t, "unsubscribeUser", isUserEvent("unsubscribe", room, user))

	both := []*player{a.joinAs(t, n, room, token, user), a.joinAs(t, n, room, token, user)}
	backend.await(t, "the user to be back", isUserEvent("subscribe", room, user))
	backend.runCommand(t, map[string]any{"do": "kick", "room": room, "user": user})
	for _, p := range both {
		expectClose(t, p, 4000)
	}
}

func isChatter(text string) bool { return strings.HasPrefix(text, "chatter {") }
