//go:build e2e

package compat

import (
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// This test uses @hathora/client-sdk 1.3.1 to log in, create lobbies, connect and disconnect over TLS.
func TestClientSDKFromLoginToDisconnect(t *testing.T) {
	t.Parallel()
	n, a := startTarget(t, harness.NewDev), newApp()
	backend := a.startBackend(t, n, "store-1", "WELCOME=welcome")
	c := startScript(t, "client.mjs", "API_BASE=https://"+n.web.Client, "APP_ID="+a.ID, "NODE_EXTRA_CA_CERTS="+n.web.CAFile)
	token, user := a.Login(t, n.web, "")
	a.CreateRoom(t, n.web, token, nil) // waits until the backend is reachable
	backend.await(t, "newState", func(e event) bool { return e.Event == "newState" && e.User == user })

	nick := c.runCommand(t, map[string]any{"do": "login", "nickname": "Zoë"})
	if nick.Claims["type"] != "nickname" || nick.Claims["name"] != "Zoë" {
		t.Errorf("claims of the nickname token = %v", nick.Claims)
	}
	login := c.runCommand(t, map[string]any{"do": "login"})
	id, _ := login.Claims["id"].(string)
	if login.Claims["type"] != "anonymous" || id == "" {
		t.Fatalf("claims of the anonymous token = %v", login.Claims)
	}

	room := c.runCommand(t, map[string]any{"do": "createPublic", "region": "London", "initialConfig": map[string]any{"map": "desert"}}).Room
	created := backend.await(t, "newState", isUserEvent("newState", room, id))
	if want := hex.EncodeToString([]byte(`{"map":"desert"}`)); created.Hex != want {
		t.Errorf("newState got %s, want the initialConfig %s", created.Hex, want)
	}
	private := c.runCommand(t, map[string]any{"do": "createPrivate"}).Room
	backend.await(t, "newState of the private lobby", isUserEvent("newState", private, id))

	lobbies := c.runCommand(t, map[string]any{"do": "lobbies", "region": "London"}).Lobbies
	if len(lobbies) != 1 || lobbies[0]["roomId"] != room || lobbies[0]["region"] != "London" || lobbies[0]["createdBy"] != id {
		t.Errorf("list/public shows %v, want the one room %s by %s", lobbies, room, id)
	}
	if config := fmt.Sprint(lobbies[0]["initialConfig"]); config != "map[map:desert]" {
		t.Errorf("list/public shows the initialConfig %s", config)
	}
	if other := c.runCommand(t, map[string]any{"do": "lobbies", "region": "Tokyo"}).Lobbies; len(other) != 0 {
		t.Errorf("list/public of another region shows %v", other)
	}
	details := c.runCommand(t, map[string]any{"do": "details", "room": room}).Details
	if details["status"] != "active" || details["host"] != n.web.IP || details["port"] != float64(8080) || details["transportType"] != "tls" {
		t.Errorf("connectioninfo is %v, want %s:8080 by tls", details, n.web.IP)
	}

	c.runCommand(t, map[string]any{"do": "connect", "room": room})
	backend.await(t, "subscribeUser", isUserEvent("subscribe", room, id))
	expectReceived(t, c, "welcome store-1")
	c.runCommand(t, map[string]any{"do": "write", "hex": hex.EncodeToString([]byte("echo hello"))})
	expectReceived(t, c, "hello")
	c.runCommand(t, map[string]any{"do": "disconnect", "code": 1000})
	if end := c.await(t, "onClose", isEvent("closed")); end.Code != 1000 {
		t.Errorf("closed with %d after disconnect(1000)", end.Code)
	}
	backend.await(t, "unsubscribeUser", isUserEvent("unsubscribe", room, id))

	c.runCommand(t, map[string]any{"do": "connect", "room": room})
	expectReceived(t, c, "welcome store-1")
	backend.runCommand(t, map[string]any{"do": "kick", "room": room, "user": id})
	if end := c.await(t, "onClose after a kick", isEvent("closed")); end.Code != 4000 || end.Reason == "" {
		t.Errorf("a kick closed with %d %q", end.Code, end.Reason)
	}
	for _, call := range c.events("fetched") {
		if call.Status < 200 || call.Status > 299 {
			t.Errorf("%s returned status %d", call.Path, call.Status)
		}
	}
}

func expectReceived(t *testing.T, c *program, text string) {
	t.Helper()
	got := c.await(t, "a message", isEvent("received"))
	if want := hex.EncodeToString([]byte(text)); got.Hex != want {
		t.Fatalf("received %s, want %q", got.Hex, text)
	}
}
