package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// startDevCluster starts `trunkline dev` on fixed ports, which --nodes requires.
func startDevCluster(t *testing.T, flags ...string) *testNode {
	t.Helper()
	a := &testNode{testCLI: newTestCLI(""), status: make(chan int, 1), portsFile: filepath.Join(t.TempDir(), "ports.json")}
	args := append([]string{"dev", "--ports-file", a.portsFile, "--drain", "200ms"}, flags...)
	args = append(args, testnet.FixedPortFlags(t)...)
	a.launch(t, args)
	a.out.await(t, "Ctrl-C stops it")
	a.readPorts(t)
	return a
}

func (a *testNode) expectPostStatus(t *testing.T, path string, want int) {
	t.Helper()
	resp, err := httpClient.Post(a.adminURL()+path, "application/json", nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != want {
		t.Fatalf("POST %s: status %d, want %d", path, resp.StatusCode, want)
	}
}

// pollAdmin calls get until its result satisfies done, and returns that result.
func pollAdmin[T any](t *testing.T, what string, get func(context.Context) (T, error), done func(T) bool) T {
	t.Helper()
	// The admin API has no events, so this polls.
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		if got, err := get(t.Context()); err == nil && done(got) {
			return got
		} else if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s: got %+v, %v", what, got, err)
		}
	}
}

func hasConnectedLink(minBreaks int) func(admin.ClusterStatus) bool {
	return func(s admin.ClusterStatus) bool {
		return slices.ContainsFunc(s.Nodes, func(n admin.NodeStatus) bool {
			return slices.ContainsFunc(n.Links, func(l admin.Link) bool { return int(l.Breaks) >= minBreaks && l.Connected })
		})
	}
}

func TestBotsSurviveAStoppedBackendAndACutLink(t *testing.T) {
	t.Parallel()
	a := startDevCluster(t, "--nodes=2", "--rtt=us,eu", "--bots=12")
	client, err := admin.NewClient(a.adminURL(), "", httpClient.Transport)
	if err != nil {
		t.Fatal(err)
	}
	backends := func(ctx context.Context) ([]admin.Backend, error) { return client.Backends(ctx, "") }
	allPlaying := func(list []admin.Backend) bool { return len(list) == 2 && list[0].Sessions+list[1].Sessions == 12 }
	list := pollAdmin(t, "all bots to join", backends, allPlaying)

	pollAdmin(t, "the link to connect", client.ClusterStatus, hasConnectedLink(0))
	busiest := slices.MaxFunc(list, func(a, b admin.Backend) int { return a.Rooms - b.Rooms }).ID
	a.expectPostStatus(t, fmt.Sprintf("/v1/dev/backends/%d/stop", busiest), http.StatusNoContent)
	a.expectPostStatus(t, "/v1/dev/links/dev-2/dev-1/cut", http.StatusNoContent)
	pollAdmin(t, "the link to break and resume", client.ClusterStatus, hasConnectedLink(1))
	pollAdmin(t, "the backend to restart", backends, func(list []admin.Backend) bool {
		return allPlaying(list) && list[0].ID != busiest && list[1].ID != busiest
	})

	startEcho(t, a)
	a.expectEcho(t, "hello\n", "arena-1") // the bots have a room of the same name
	for _, b := range pollAdmin(t, "the echo backend", backends, func(list []admin.Backend) bool { return len(list) == 3 }) {
		if b.App == devAppID {
			a.expectPostStatus(t, fmt.Sprintf("/v1/dev/backends/%d/stop", b.ID), http.StatusBadRequest)
		}
	}
	a.expectPostStatus(t, "/v1/dev/backends/x/stop", http.StatusNotFound)
	a.expectPostStatus(t, "/v1/dev/links/dev-1/dev-3/cut", http.StatusNotFound)
	a.expectPostStatus(t, "/v1/dev/links/dev-1/dev-1/cut", http.StatusBadRequest)

	before := len(a.err.String())
	status := a.stop(t)
	if log := a.err.String()[before:]; status != exitOK || strings.Contains(log, "level=ERROR") || strings.Contains(log, "transfer leadership") {
		t.Errorf("stopped with status %d:\n%s", status, log)
	}
}

func TestBotsLeaveADrainedNode(t *testing.T) {
	t.Parallel()
	a := startDevCluster(t, "--nodes=2", "--bots=4")
	client, err := admin.NewClient(a.adminURL(), "", httpClient.Transport)
	if err != nil {
		t.Fatal(err)
	}
	drain := func(req admin.NodeDrainRequest) func(context.Context) (admin.NodeDrain, error) {
		return func(ctx context.Context) (admin.NodeDrain, error) { return client.DrainNode(ctx, "dev-2", req) }
	}
	before := pollAdmin(t, "the bots to join", drain(admin.NodeDrainRequest{DryRun: true}), func(d admin.NodeDrain) bool {
		return d.SDKClients == 2 && len(d.Tunnels) == 1
	})
	pollAdmin(t, "the players to leave", drain(admin.NodeDrainRequest{Clients: 100}), func(d admin.NodeDrain) bool { return d.SDKClients == 0 })
	pollAdmin(t, "the backend to leave", drain(admin.NodeDrainRequest{Backend: before.Tunnels[0].Backend}), func(d admin.NodeDrain) bool {
		return len(d.Tunnels) == 0
	})
	backends := func(ctx context.Context) ([]admin.Backend, error) { return client.Backends(ctx, "") }
	pollAdmin(t, "all bots to play", backends, func(list []admin.Backend) bool { return len(list) == 2 && list[0].Sessions+list[1].Sessions == 4 })
}

func TestDevActionsRequireBots(t *testing.T) {
	t.Parallel()
	startNode(t, "dev").expectPostStatus(t, "/v1/dev/links/dev/dev/cut", http.StatusNotFound)
}
