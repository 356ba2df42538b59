//go:build e2e

package transports

import (
	"cmp"
	"errors"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestMain(m *testing.M) { harness.Main(m) }

// clients lists every supported combination of client SDK and transport.
var clients = []clientKind{
	goClientKind("Go-WebSocket", "websocket", func(n *harness.Node) string { return "wss://" + n.Client }),
	goClientKind("Go-TCP", "tcp", func(n *harness.Node) string { return "tls://" + n.TCP }),
	goClientKind("Go-QUIC", "quic", func(n *harness.Node) string { return "quic://" + n.Client }),
	browserClientKind("JavaScript-WebSocket", "websocket"),
	browserClientKind("JavaScript-WebTransport", "webtransport"),
	cClientKind("C-DTLS", "udp"),
	godotClientKind("Godot-DTLS", "udp"),
	cSharpClientKind("DotNet-WebSocket", dotNet, "http"),
	cSharpClientKind("DotNet-TLS", dotNet, "https"),
	cSharpClientKind("Mono-WebSocket", mono, "http"),
	cSharpClientKind("Mono-TLS", mono, "https"),
}

type fixture struct {
	t      *testing.T
	nodes  harness.Cluster
	page   *harness.Page // nil without Chromium
	cSharp map[cSharpRuntime]*cSharpHost
}

// layout lists the nodes that a backend and its clients try, in order.
type layout struct {
	backend, clients harness.Cluster
	javaScript       bool // whether the backend uses @trunkline/backend instead of the Go SDK
}

// Proves rules 6.1, 10.1, 14.1 and 14.4.
func TestEveryClientOnEveryTransport(t *testing.T) {
	t.Parallel()
	var installed []clientKind
	for _, k := range clients {
		if testenv.HasTools(t, k.tools...) {
			installed = append(installed, k)
		}
	}
	var page *harness.Page
	if testenv.HasTools(t, "chromium") {
		page = harness.OpenPage(t)
	}
	shared, alone := harness.NewCluster(t, 3, harness.NewLocalDev).Start(), harness.NewCluster(t, 1, harness.NewLocalDev).Start()
	cSharp := map[cSharpRuntime]*cSharpHost{}
	if testenv.HasTools(t, cSharpTools...) {
		for _, runtime := range []cSharpRuntime{dotNet, mono} {
			cSharp[runtime] = startCSharpHost(t, runtime, alone[0].CAFile) // all dev nodes share one CA
		}
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			w, layouts := &fixture{t, shared, page, cSharp}, map[string]layout{}
			if c.stopsNode {
				w.nodes = harness.NewCluster(t, 3, harness.NewLocalDev).Start()
				w.nodes.WaitHealthy()
			} else {
				layouts["only one node"] = layout{backend: alone, clients: alone}
			}
			if c.oneLayout {
				c.runAll(w, installed, layouts)
				return
			}
			layouts["backend at the same node"] = layout{backend: w.nodes, clients: w.nodes}
			layouts["backend at another node"] = layout{backend: w.nodes[2:], clients: w.nodes}
			if testenv.HasTools(t, "node") {
				layouts["JavaScript backend"] = layout{backend: w.nodes, clients: w.nodes, javaScript: true}
			}
			c.runAll(w, installed, layouts)
		})
	}
}

// runAll runs the case for all clients and layouts concurrently, so that the fault needs to be injected only once.
func (c *testCase) runAll(w *fixture, clients []clientKind, layouts map[string]layout) {
	var backends []*backend
	players := map[string]*player{}
	for name, l := range layouts {
		b := c.startBackend(w.t, clients, l)
		backends = append(backends, b)
		if c.prepare != nil {
			c.prepare(w.t, b)
		}
		for _, p := range b.players {
			p.connect(w, l.clients, cmp.Or(b.createdRoom, c.room, "Café №7"))
			players[p.user+", "+name] = p
		}
	}
	var running, ready sync.WaitGroup
	ctx, broken := harness.Context(w.t), make(chan struct{})
	for name, p := range players {
		ready.Add(1)
		p.ready, p.faultInjected = sync.OnceFunc(ready.Done), broken
		running.Go(func() {
			defer p.ready()
			if err := errors.Join(c.run(ctx, p), p.finish(ctx)); err != nil {
				w.t.Errorf("%s: %v", name, err)
			}
		})
	}
	ready.Wait()
	if c.inject != nil {
		c.inject(w, backends)
	}
	close(broken)
	running.Wait()
}

func (c *testCase) startBackend(t *testing.T, clients []clientKind, l layout) *backend {
	if !c.cutsTunnel {
		return startBackend(t, l, clients, l.backend.TunnelAddrs()...)
	}
	proxy := faultnet.StartTCPProxy(t, l.backend[0].Tunnel)
	b := startBackend(t, l, clients, proxy.Addr)
	b.tunnel = proxy
	return b
}
