package transports

import (
	"context"
	"errors"
	"os"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/process"
	"github.com/trunkline-edge/trunkline/test/chromium"
	"github.com/trunkline-edge/trunkline/test/relay"
	"github.com/trunkline-edge/trunkline/test/suite"
)

// patience is how long a client may take for a case.
const patience = 45 * time.Second

func TestMain(m *testing.M) {
	secret := regexp.MustCompile(`canary-secret-|eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+`)
	os.Exit(suite.Run(m, secret.MatchString))
}

// clients are all clients on all of their transports.
var clients = []kind{
	inGo("Go-WebSocket", "websocket", func(n *process.Dev) string { return "wss://" + n.Client }),
	inGo("Go-TCP", "tcp", func(n *process.Dev) string { return "tls://" + n.TCP }),
	inGo("Go-QUIC", "quic", func(n *process.Dev) string { return "quic://" + n.Client }),
	inPage("JavaScript-WebSocket", "websocket"),
	inPage("JavaScript-WebTransport", "webtransport"),
	inC("C-DTLS", "udp"),
	inGodot("Godot-DTLS", "udp"),
}

// world has what a case may use.
type world struct {
	t     *testing.T
	nodes []*process.Dev // a cluster
	page  *chromium.Page // nil without Chromium
}

func startNodes(t *testing.T, group *process.Group, count int) []*process.Dev {
	t.Helper()
	nodes, err := group.StartNodes(t.Context(), t.TempDir(), count)
	if err != nil {
		t.Fatal(err)
	}
	return nodes
}

// settle waits until the cluster can lose any one of its nodes.
func (w *world) settle() {
	w.t.Helper()
	operator, err := admin.NewClient("http://"+w.nodes[0].Admin, "", nil)
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	for {
		voters := 0
		known, err := operator.Peers(ctx)
		for _, p := range known.Peers {
			if p.Voter {
				voters++
			}
		}
		if voters == len(w.nodes) {
			return
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			w.t.Fatalf("the cluster has %d voters: %v", voters, err)
		}
	}
}

// home says where a backend and its clients are. Each tries its nodes in turn.
type home struct {
	name             string
	backend, clients []*process.Dev
}

func homesIn(cluster []*process.Dev) []home {
	return []home{
		{"backend at the same node", cluster, cluster},
		{"backend at another node", cluster[2:], cluster},
	}
}

func TestEveryClientOnEveryTransport(t *testing.T) {
	group := suite.Children(t)
	var page *chromium.Page
	if chromium.Missing() == "" {
		page = chromium.Open(t, group)
	}
	calm, alone, deadly := startNodes(t, group, 3), startNodes(t, group, 1), map[string][]*process.Dev{}
	for _, c := range cases { // early, since a cluster needs some seconds to settle
		if c.deadly {
			deadly[c.name] = startNodes(t, group, 3)
		}
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			w, homes := &world{t, calm, page}, append(homesIn(calm), home{"only one node", alone, alone})
			if c.deadly {
				w.nodes = deadly[c.name]
				w.settle()
				homes = homesIn(w.nodes)
			}
			c.run(w, homes)
		})
	}
}

// run plays a case with all clients at the same time, since it breaks things for all of them.
func (c *testCase) run(w *world, homes []home) {
	type result struct {
		player *player
		took   time.Duration
		err    error
	}
	var backends []*backend
	var playing, ready sync.WaitGroup
	results, broken := make([][]result, len(homes)), make(chan struct{})
	for i, home := range homes {
		b := c.backend(w, home.backend)
		backends = append(backends, b)
		results[i] = make([]result, len(clients))
		for j, kind := range clients {
			r := &results[i][j]
			if kind.missing != "" {
				continue
			}
			ready.Add(1)
			r.player = &player{kind: kind, backend: b, user: kind.name, ready: sync.OnceFunc(ready.Done), broken: broken}
			playing.Go(func() {
				defer r.player.ready()
				began := time.Now()
				r.err = c.with(w, home.clients, r.player)
				r.took = time.Since(began)
			})
		}
	}
	ready.Wait()
	if c.breaks != nil {
		c.breaks(w, backends)
	}
	close(broken)
	playing.Wait()
	for i, home := range homes {
		w.t.Run(home.name, func(t *testing.T) {
			for j, kind := range clients {
				t.Run(kind.name, func(t *testing.T) {
					if kind.missing != "" {
						t.Skip(kind.missing)
					}
					if err := results[i][j].err; err != nil {
						t.Error(err)
					}
					t.Logf("took %v", results[i][j].took.Round(time.Millisecond))
				})
			}
		})
	}
}

// backend starts a backend at the first of the nodes that it reaches.
func (c *testCase) backend(w *world, nodes []*process.Dev) *backend {
	w.t.Helper()
	secret := "canary-secret-" + w.t.Name() + nodes[0].Tunnel // an app of its own
	if c.cuts {
		r := relay.StartTCP(w.t, nodes[0].Tunnel)
		b := startBackend(w, secret, r.Addr())
		b.tunnel = r
		return b
	}
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Tunnel)
	}
	return startBackend(w, secret, addrs...)
}

// with plays a case with one client.
func (c *testCase) with(w *world, nodes []*process.Dev, p *player) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	token, err := p.backend.token(p.user)
	if err != nil {
		return err
	}
	room := c.room
	if room == "" {
		room = "Café №7"
	}
	if p.driver, err = p.open(w, place{nodes, p.backend.app(), room, token}); err != nil {
		return err
	}
	return errors.Join(c.play(ctx, p), p.accounts(ctx))
}
