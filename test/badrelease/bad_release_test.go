//go:build e2e

package badrelease

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	nodeIP     = "10.0.0.1"
	tunnelAddr = nodeIP + ":7147"
	clientAddr = nodeIP + ":443"
)

var onlyRound = flag.String("round", "", "run only the round with this name, and print its logs")

// thrown returns the bugs that both SDKs can have. The handlers have their names in JavaScript.
func thrown() (bugs []bug) {
	for _, handler := range []string{
		"create", "load", "join", "message", "leave", "disconnect", "reconnect", "rejoined",
		"request", "alarm", "post", "postFailed", "save", "tick", "do", "release",
	} {
		bugs = append(bugs, bug{Handlers: []string{handler}})
	}
	return append(bugs, bug{Handlers: []string{"error", "message", "alarm", "post", "postFailed"}})
}

// returned returns the bugs of the Go handlers that have an error as a result.
func returned() (bugs []bug) {
	for _, handler := range []string{"create", "load", "join", "alarm", "post", "save"} {
		bugs = append(bugs, bug{Handlers: []string{handler}, Returns: true})
	}
	return bugs
}

// Rule 48.1: In both SDKs, a release that throws in any one handler for ten minutes loses nothing that was acknowledged. Each post and
// alarm takes effect once, within 40 s of the rollback, and no room without the bug is delayed by more than 2 s. A message
// whose handler throws is skipped, and its client is told.
func TestBadReleaseCostsNoData(t *testing.T) {
	t.Run("Go", func(t *testing.T) { testRounds(t, goBackends, append(thrown(), returned()...)) })
	t.Run("JavaScript", func(t *testing.T) {
		testenv.NeedTools(t, "node")
		testRounds(t, jsBackends, thrown())
	})
}

// testRounds plays all rounds at once, and then checks each in a subtest, which a bubble cannot have.
func testRounds(t *testing.T, newLauncher func(*testing.T, fakenet.Host) launcher, bugs []bug) {
	if *onlyRound != "" {
		bugs = slices.DeleteFunc(bugs, func(b bug) bool { return b.String() != *onlyRound })
	}

	var rounds []*round
	var nodeLogs testenv.Buffer
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		startNode(t, network.Host("node", nodeIP), &nodeLogs)
		launch := newLauncher(t, network.Host("backends", "10.0.1.1"))

		var playing sync.WaitGroup
		for i, b := range bugs {
			r := &round{bug: b}
			r.app = newApp(fmt.Sprint("the secret of the round ", b), network.Host(b.String(), fmt.Sprint("10.0.2.", i+1)), &r.logs)
			rounds = append(rounds, r)
			playing.Go(func() { r.run(t.Context(), launch) })
		}
		playing.Wait()
	})

	for _, r := range rounds {
		t.Run(r.bug.String(), r.check)
		if *onlyRound != "" {
			t.Logf("the backends and the players:\n%s\nthe node:\n%s", r.logs.String(), nodeLogs.String())
		}
	}
}

// startNode runs a node without a disk until the test ends.
func startNode(t *testing.T, host fakenet.Host, logs *testenv.Buffer) {
	cfg := &server.Config{NodeID: "node", BindAddr: []string{nodeIP}, AdvertiseAddr: nodeIP, AdminAddr: ":7180", TLS: "off", Apps: "open", Usage: "off"}
	cfg.AdminTokenFile = filepath.Join(t.TempDir(), "token")
	testenv.Check(t, os.WriteFile(cfg.AdminTokenFile, []byte("the admin token of a node in memory"), 0o600))
	testenv.Check(t, kong.ApplyDefaults(cfg))
	cfg.Grace = server.Duration(3 * time.Second) // halves the heartbeats, and their cost
	process := server.Process{Version: "test", Log: slog.New(slog.NewTextHandler(logs, nil)), LogLevel: new(slog.LevelVar)}

	ctx, stop := context.WithCancel(fakenet.WithHost(context.Background(), host))
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(ctx, cfg, process) }()

	select {
	case <-time.After(10 * time.Second): // the node has formed its cluster
	case err := <-ended:
		stop()
		t.Fatalf("the node has not started: %v", err)
	}

	t.Cleanup(func() {
		stop()
		testenv.Check(t, <-ended)
		time.Sleep(2 * time.Minute) // the bubble must outlast the last timeouts
	})
}
