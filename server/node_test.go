package server

import (
	"context"
	"log/slog"
	"net"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var discardLog = slog.New(slog.DiscardHandler)

// loopbackConfig returns the default settings with free ports on 127.0.0.1 and without TLS.
func loopbackConfig() *Config {
	s := &Config{
		NodeID: "n1", BindAddr: []string{"127.0.0.1"}, ClientAddr: ":0", TunnelAddr: ":0", TCPAddr: ":0", UDPAddr: ":0",
		GossipAddr: ":0", NodeAddr: ":0", AdminAddr: "127.0.0.1:0", TLS: "off",
	}
	if err := kong.ApplyDefaults(s); err != nil {
		panic(err)
	}
	s.QUIC = false
	return s
}

// startNode starts an in-memory node, and returns it with a client for its admin API.
func startNode(t *testing.T) (*node, *admin.Client) {
	t.Helper()
	return startNodeWith(t, loopbackConfig())
}

func startNodeWith(t *testing.T, cfg *Config) (*node, *admin.Client) {
	t.Helper()
	return startNodeLogging(t, cfg, discardLog)
}

func startNodeLogging(t *testing.T, cfg *Config, log *slog.Logger) (*node, *admin.Client) {
	t.Helper()
	n, err := newNode(t.Context(), runner{cfg: cfg, log: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.shutdown(context.Background(), t.Context()); err != nil {
			t.Error(err)
		}
	})
	if err := n.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	for again := time.NewTicker(10 * time.Millisecond); n.checkReady() != nil; {
		<-again.C // wait for the lease
	}
	c, err := admin.NewClient(n.sockets.addr("admin"), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	return n, c
}

func TestDrainingNodeIsNotReady(t *testing.T) {
	n, _ := startNode(t)
	for _, draining := range []bool{false, true} {
		n.mark.SetByOperator(draining)
		r := httptest.NewRequest("GET", "/readyz?verbose", nil)
		r.Host = "localhost"
		w := httptest.NewRecorder()
		n.api.Port.ServeHTTP(w, r)
		if want := map[bool]int{false: 200, true: 503}[draining]; w.Code != want {
			t.Errorf("admin port, draining %v: %d %s", draining, w.Code, w.Body)
		}
		w = httptest.NewRecorder()
		n.joined.Load().endpoints.ServeHTTP(w, httptest.NewRequest("GET", "/readyz", nil))
		if want := map[bool]int{false: 200, true: 503}[draining]; w.Code != want {
			t.Errorf("clients' port, draining %v: %d %s", draining, w.Code, w.Body)
		}
	}
}

// Stopping serveWhileJoining must leave the listener open, even while an idle client is connected.
func TestJoiningServerLeavesListenersOpen(t *testing.T) {
	ln := testnet.Listen(t)
	n := &node{runner: runner{log: discardLog}, sockets: sockets{tcp: map[string][]net.Listener{"client": {ln}}}}
	stop := n.serveWhileJoining(t.Context())
	testnet.Dial(t, ln.Addr().String())
	stop()
	stop()
	next := testnet.Dial(t, ln.Addr().String())
	for {
		nc, err := ln.Accept() // may return the idle client's connection first
		if err != nil {
			t.Fatal(err)
		}
		from := nc.RemoteAddr().String()
		_ = nc.Close()
		if from == next.LocalAddr().String() {
			return
		}
	}
}
