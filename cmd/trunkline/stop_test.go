package main

import (
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestLoneNodeDoesNotWaitForClientsToMove(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev", "--drain", "10m")
	startEcho(t, a)
	connected := make(chan struct{}, 8)
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{"ws://" + a.ports.Client[0]}, App: devAppID, Room: "lobby", Token: strings.TrimSpace(a.mustRun(t, "", "token")),
		OnConnected: func(sdk.Connected) { connected <- struct{}{} },
	})
	if err != nil {
		t.Fatal(err)
	}
	runUntilTestEnds(t, client.Run)
	testenv.Receive(t, connected, "the client does not connect")
	if status := a.stop(t); status != exitOK {
		t.Errorf("status %d: %s", status, a.err.String())
	}
}

// holdRequest opens a request to a room, whose handler returns when the test ends.
func holdRequest(t *testing.T, a *testNode) {
	t.Helper()
	handling := make(chan struct{}, 1)
	cfg := sdk.BackendConfig{Addrs: a.ports.Tunnel[:1], Secret: server.DevSecret, Plain: true}
	b, err := sdk.NewBackend(cfg, sdk.Handlers{Request: func(*sdk.Room, http.ResponseWriter, *http.Request, sdk.Caller) {
		handling <- struct{}{}
		<-t.Context().Done()
	}})
	if err != nil {
		t.Fatal(err)
	}
	runUntilTestEnds(t, b.Run)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+a.ports.Client[0]+"/room/abc/", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(a.mustRun(t, "", "token")))
	go func() {
		if res, err := httpClient.Do(req); err == nil {
			_ = res.Body.Close()
		}
	}()
	testenv.Receive(t, handling, "the request does not arrive:\n%s", &a.err)
}

func TestSecondSignalStopsAtOnce(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev", "--drain", "10m", "--log-level", "info")
	holdRequest(t, a) // the drain waits for it
	a.signal <- syscall.SIGTERM
	a.err.await(t, "the node is stopping")
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for a.status != nil {
		select {
		case status := <-a.status:
			a.status = nil
			if status != exitFailed || !strings.Contains(a.err.String(), "by a second signal") {
				t.Errorf("status %d: %s", status, a.err.String())
			}
		case <-again.C:
			select {
			case a.signal <- syscall.SIGTERM:
			default:
			}
		}
	}
}
