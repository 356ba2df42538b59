package sdktest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline"
	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/server"
)

const pollInterval = 5 * time.Millisecond

// ports has the addresses on which the test's node listens, as read from its --ports-file.
type ports struct{ Client, Tunnel, TCP, Admin []string }

// awaitNoTunnel polls the node's admin API until no backend of an app is connected, or returns the API's error.
func (p ports) awaitNoTunnel(ctx context.Context, app string) error {
	client, err := admin.NewClient(p.Admin[0], "", &http.Transport{DisableKeepAlives: true})
	if err != nil {
		return err
	}
	for {
		backends, err := client.Backends(ctx, app)
		if err != nil || !slices.ContainsFunc(backends, func(b admin.Backend) bool { return b.Connected }) {
			return err
		}
		time.Sleep(pollInterval)
	}
}

// checkBackend runs one of a rollout's checks on an app's connected backend, and waits for the result.
func (p ports) checkBackend(ctx context.Context, app string, req admin.CheckRequest) (result admin.CheckResult, err error) {
	client, err := admin.NewClient(p.Admin[0], "", &http.Transport{DisableKeepAlives: true})
	if err != nil {
		return result, err
	}
	backends, err := client.Backends(ctx, app)
	i := slices.IndexFunc(backends, func(b admin.Backend) bool { return b.Connected })
	if i < 0 {
		return result, cmp.Or(err, errors.New("the backend is not connected"))
	}

	req.ID = rand.Uint64()
	for {
		result, err = client.CheckBackend(ctx, backends[i].ID, req)
		if err != nil || result.Outcome != admin.CheckPending {
			return result, err
		}
	}
}

// sharedNode starts the `trunkline dev` node that all tests of the process share, at its first call, and returns its addresses once it is
// ready. Each test has its own app on it.
var sharedNode = sync.OnceValues(func() (ports, error) {
	dir, err := os.MkdirTemp("", "trunkline-test-")
	if err != nil {
		return ports{}, err
	}
	defer os.RemoveAll(dir)
	cfg, err := nodeConfig(filepath.Join(dir, "ports.json"))
	if err != nil {
		return ports{}, err
	}

	level := new(slog.LevelVar)
	ready := make(chan struct{}, 1)
	ended := make(chan error, 1)
	banner := writerFunc(func(text []byte) (int, error) { // the node prints it when it is ready
		chans.Wake(ready)
		return len(text), nil
	})
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))

	go func() {
		ended <- server.Dev(context.Background(), cfg, server.Process{Version: trunkline.Version(), Stdout: banner, Log: log, LogLevel: level})
	}()
	select {
	case <-ready:
		return readPorts(cfg.PortsFile)
	case err := <-ended:
		return ports{}, fmt.Errorf("the node has stopped: %w", err)
	}
})

// nodeConfig returns the settings of `trunkline dev` on free loopback ports, without TLS and QUIC, and with the given file for those ports.
// It parses them as flags, because their defaults are in the struct's tags, which only the parser reads.
func nodeConfig(portsFile string) (*server.DevConfig, error) {
	var cfg server.DevConfig
	parser, err := kong.New(&cfg)
	if err != nil {
		return nil, err
	}

	for _, flag := range parser.Model.Flags {
		if flag.Tag.Has("dev") {
			flag.Default, flag.HasDefault = flag.Tag.Get("dev"), true
		}
	}

	args := []string{"--ports-file=" + portsFile, "--bind-addr=127.0.0.1", "--tls=off", "--no-quic", "--usage=off", "--log-level=error"}
	for _, port := range []string{"client", "tunnel", "tcp", "udp", "admin", "node", "gossip"} {
		args = append(args, "--"+port+"-addr=127.0.0.1:0")
	}
	if _, err := parser.Parse(args); err != nil {
		return nil, err
	}
	return &cfg, cfg.Check()
}

func readPorts(file string) (p ports, err error) {
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	return p, err
}
