package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/internal/system/usertext"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// setupTimeout limits each setup step, such as starting a process or opening a connection.
const setupTimeout = time.Minute

// environment owns the processes and the temporary directory of one measurement.
type environment struct {
	name  string // label of the measurement in the report
	dir   string
	group subprocess.Group
}

func newEnvironment(name string) (*environment, error) {
	dir, err := os.MkdirTemp("", "trunkline-bench-")
	return &environment{name: name, dir: dir}, err
}

func (e *environment) close() {
	e.group.Stop()
	os.RemoveAll(e.dir)
}

// server describes a running cluster, baseline server or proxy: its addresses, the TLS configuration for its clients, and its process IDs.
type server struct {
	name       string // prefix for the names of profile files
	clientAddr string // address for HTTP, WebSocket, QUIC and WebTransport
	tcpAddr    string
	udpAddr    string
	tunnelAddr string
	tls        *tls.Config
	adminURLs  []string
	pids       []int // empty if --target selects a remote node
}

// startCluster launches `trunkline dev` nodes as the server under test. Backends connect to the first node and clients to the
// last, so that every message crosses a link if there are several nodes.
func (e *environment) startCluster(ctx context.Context, binary string, size int, disk bool, flags ...string) (*server, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()

	flags = append(flags, "--drain=1ms")
	nodes, err := e.launch(ctx, clusterPlan{binary: binary, size: size, disk: disk, flags: func(int) []string { return flags }})
	if err != nil {
		return nil, err
	}

	last := nodes[len(nodes)-1]
	s := &server{name: e.name, clientAddr: last.Client, tcpAddr: last.TCP, udpAddr: last.UDP, tunnelAddr: nodes[0].Tunnel}
	for _, n := range nodes {
		s.pids = append(s.pids, n.PID())
		s.adminURLs = append(s.adminURLs, "http://"+n.Admin)
	}
	s.tls, err = clientTLS(last.CAFile, "localhost")
	return s, err
}

// startApp starts a backend process, and retries for up to setupTimeout to log in a user and create a room. It returns a target for the
// app's clients. If backend.Secret is empty, the backend registers a new app with a random secret.
func (e *environment) startApp(ctx context.Context, s *server, tr transport, backend backendCommand) (*target, error) {
	secret := cmp.Or(backend.Secret, rand.Text())
	_, err := e.startChild(ctx, []string{
		"backend", s.tunnelAddr,
		fmt.Sprint("--native=", backend.Native),
		fmt.Sprint("--broadcast=", backend.Broadcast),
		fmt.Sprint("--tick=", backend.Tick),
		fmt.Sprint("--unreliable=", tr.unreliable),
	}, "BENCH_SECRET="+secret)
	if err != nil {
		return nil, err
	}
	t := newTarget(s, tr, wire.AppIDOf(secret).String())
	return t, retry(ctx, setupTimeout, func() error { return t.ensureUsersAndRooms(ctx, 1, 1) })
}

// startAgent starts `trunkline agent` for a new app, and returns the agent's process and the app's random secret.
func (e *environment) startAgent(ctx context.Context, s *server, args ...string) (*subprocess.Process, sdk.Secret, error) {
	secret := rand.Text()
	secretFile := filepath.Join(e.dir, "app.secret")
	if err := os.WriteFile(secretFile, []byte(secret), 0o600); err != nil {
		return nil, "", err
	}
	args = append([]string{"agent", "--app-secret-file", secretFile, "--node", s.tunnelAddr}, args...)
	agent, err := e.group.Start(ctx, subprocess.Command{Name: "agent", Path: e.group.Trunkline, Args: args})
	return agent, sdk.Secret(secret), err
}

func (e *environment) startBaseline(ctx context.Context, tr transport, broadcast bool) (*target, error) {
	p, err := e.startChild(ctx, []string{"baseline", tr.baseline, fmt.Sprint("--tls=", tr.tls), fmt.Sprint("--broadcast=", broadcast)})
	if err != nil {
		return nil, err
	}
	var info baselineInfo
	if err := json.Unmarshal([]byte(p.ReadyLine()), &info); err != nil {
		return nil, fmt.Errorf("decode baseline server address: %w", err)
	}

	s := &server{
		name:       e.name,
		clientAddr: info.Addr,
		tcpAddr:    info.Addr,
		tls:        &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"},
		adminURLs:  []string{info.AdminURL},
		pids:       []int{p.PID()},
	}
	s.tls.RootCAs.AppendCertsFromPEM(info.Certificate)
	return newTarget(s, tr, ""), nil
}

// startChild runs a hidden subcommand of this program in a child process, and returns the process once it has printed its first line. It
// fails if that takes longer than setupTimeout.
func (e *environment) startChild(ctx context.Context, args []string, env ...string) (*subprocess.Process, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	return e.group.Start(ctx, subprocess.Command{Name: args[0], Args: args, Env: env, WaitReady: true})
}

// exitWithParent blocks until ctx is canceled or the parent process dies, and then exits this process.
func exitWithParent(ctx context.Context) {
	subprocess.WaitForParent(ctx)
	os.Exit(0)
}

// clientTLS returns a client's TLS configuration for serverName. It trusts caFile, or the system's roots if caFile is empty.
func clientTLS(caFile, serverName string) (*tls.Config, error) {
	cfg := &tls.Config{ServerName: serverName}
	if caFile == "" {
		return cfg, nil
	}
	pem, err := usertext.ReadPEM(caFile)
	if err != nil {
		return nil, fmt.Errorf("read CA file: %w", err)
	}
	cfg.RootCAs = x509.NewCertPool()
	if !cfg.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("read CA file: no PEM certificate found in %s", caFile)
	}
	return cfg, nil
}
