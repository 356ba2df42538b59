// Package world runs a cluster across three regions, with a small game and its players. Its tests and `trunkline-bench world`
// use it. Each region has three hosts of a faultnet.Network: one for a node, one for backends, and one for players. A world can
// also have more nodes, and a PostgreSQL in FRA.
//
// Nodes and backends are child processes, which see only their host's network. Players and the server for direct connections are
// goroutines of the caller, whose sockets belong to their hosts. All of them end with [World.Close]. The package needs Linux and root.
package world

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// timeout limits each wait for something that must happen.
const timeout = 90 * time.Second

// SettleTime is how long a cluster may take to prepare for the players of a new backend.
const SettleTime = 5 * time.Second

// Config describes a World.
type Config struct {
	Binary  string // the trunkline of all nodes
	Script  string // testdata/backend.mjs, if an app has a JavaScript backend
	Stretch int    // multiplies the round trips between regions; 0 means 1
	// MoreNodes has the region of each node beyond the first three.
	MoreNodes []string
}

// World is a cluster with the profile multi-region and TLS. Its first leader is the node in FRA.
type World struct {
	FRA, IAD, SYD *Region

	config    Config
	dir       string
	net       *faultnet.Network
	distances faultnet.World
	group     subprocess.Group

	certFile, keyFile string
	roots             *x509.CertPool
	postgresURL       string // empty until the server runs

	running    context.Context // of the goroutines
	stop       context.CancelFunc
	goroutines sync.WaitGroup
}

// Region is a node with the hosts around it.
type Region struct {
	Name string
	Node *Node
	// MoreNodes have a number behind the region's name. Backends and visitors use them only if a caller says so.
	MoreNodes []*Node

	backends, players *faultnet.Host
}

// Start builds a world, and waits until its first three nodes are voters, and all others are ready.
func Start(ctx context.Context, config Config) (*World, error) {
	var hosts []string
	for _, region := range []string{faultnet.FRA, faultnet.IAD, faultnet.SYD} {
		hosts = append(hosts, "node-"+region+":"+region, "backends-"+region+":"+region, "players-"+region+":"+region)
	}
	for i, region := range config.MoreNodes {
		hosts = append(hosts, "node-"+config.nameOf(i)+":"+region)
	}
	network, err := faultnet.Open(uint64(time.Now().UnixNano()), hosts...)
	if err != nil {
		return nil, err
	}
	w := &World{config: config, net: network}
	w.running, w.stop = context.WithCancel(context.Background())
	w.FRA, w.IAD, w.SYD = w.newRegion(faultnet.FRA), w.newRegion(faultnet.IAD), w.newRegion(faultnet.SYD)
	w.distances = faultnet.World{Stretch: config.Stretch, Players: []*faultnet.Host{w.FRA.players, w.IAD.players, w.SYD.players}}
	w.SetLoss(0, 0)
	if err := w.startCluster(ctx); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// nameOf returns the name of one of MoreNodes.
func (c Config) nameOf(i int) string { return fmt.Sprint(c.MoreNodes[i], i+2) }

func (w *World) newRegion(name string) *Region {
	r := &Region{Name: name, Node: w.newNode(name), backends: w.net.Host("backends-" + name), players: w.net.Host("players-" + name)}
	for i, region := range w.config.MoreNodes {
		if region == name {
			r.MoreNodes = append(r.MoreNodes, w.newNode(w.config.nameOf(i)))
		}
	}
	return r
}

func (w *World) newNode(name string) *Node {
	return &Node{Name: name, world: w, host: w.net.Host("node-" + name)}
}

func (w *World) startCluster(ctx context.Context) (err error) {
	w.dir, err = os.MkdirTemp("", "trunkline-world-")
	if err != nil {
		return err
	}
	if err := w.writeCertificate(); err != nil {
		return err
	}
	w.group.Trunkline = w.config.Binary
	clusterKey, err := w.group.CreateKeyFile(ctx, w.dir, "world")
	if err != nil {
		return err
	}
	for _, r := range w.Regions() {
		if err := r.Node.startFirst(ctx, clusterKey); err != nil {
			return err
		}
	}
	if err := WaitFor(ctx, "three voters", func() error { return w.FRA.Node.checkVoters(ctx) }); err != nil {
		return err
	}
	var starts errgroup.Group
	for _, n := range slices.Concat(w.FRA.MoreNodes, w.IAD.MoreNodes, w.SYD.MoreNodes) {
		starts.Go(func() error { return n.startFirst(ctx, clusterKey) })
	}
	return starts.Wait()
}

// writeCertificate makes one certificate for all hosts.
func (w *World) writeCertificate() (err error) {
	var ips []string
	for _, h := range w.net.Hosts {
		ips = append(ips, h.Addr.String())
	}
	w.certFile, w.keyFile, err = harness.WriteCertificate(w.dir, ips...)
	if err != nil {
		return err
	}
	w.roots, err = readRoots(w.certFile)
	return err
}

func readRoots(file string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(file)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return roots, err
}

// Close ends all processes and goroutines, and removes the hosts and all files.
func (w *World) Close() {
	w.stop()
	w.goroutines.Wait()
	w.group.Kill()
	w.net.Close()
	os.RemoveAll(w.dir)
}

// Regions returns FRA, IAD and SYD.
func (w *World) Regions() []*Region { return []*Region{w.FRA, w.IAD, w.SYD} }

// RoundTrip returns the round trip between two regions, without a last mile.
func (w *World) RoundTrip(a, b *Region) time.Duration { return w.distances.RoundTrip(a.Name, b.Name) }

// SetLoss sets the fractions of packets that are lost in each direction, between regions and on the players' last miles.
func (w *World) SetLoss(long, lastMile float64) {
	distances := w.distances
	distances.LongLoss, distances.LastMileLoss = long, lastMile
	w.net.SetPaths(distances.Path)
}

// LimitRate limits the bandwidth from each host of one region to each host of another, until Heal is called.
func (w *World) LimitRate(from, to *Region, bitsPerSecond int64) {
	for _, sender := range from.hosts() {
		for _, receiver := range to.hosts() {
			w.net.LimitRate(sender, receiver, bitsPerSecond/8)
		}
	}
}

// Cut drops all packets between a region and the others, until Heal is called.
func (w *World) Cut(r *Region, others ...*Region) {
	for _, h := range r.hosts() {
		for _, other := range others {
			w.net.Cut(h, other.hosts()...)
		}
	}
}

// Heal undoes all cuts and limits.
func (w *World) Heal() { w.net.Heal() }

func (r *Region) nodes() []*Node { return append([]*Node{r.Node}, r.MoreNodes...) }

func (r *Region) hosts() []*faultnet.Host {
	hosts := []*faultnet.Host{r.backends, r.players}
	for _, n := range r.nodes() {
		hosts = append(hosts, n.host)
	}
	return hosts
}

// CheckLeader returns an error unless the region's node leads.
func (w *World) CheckLeader(ctx context.Context, r *Region) error {
	peers, err := r.Node.Admin.Peers(ctx)
	if err == nil && peers.Leader != r.Name {
		err = fmt.Errorf("the leader is %q, and not %s", peers.Leader, r.Name)
	}
	return err
}

// startOn starts a child process on a host.
func (w *World) startOn(ctx context.Context, host *faultnet.Host, c subprocess.Command) (*subprocess.Process, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := host.Command(c.Path, c.Args...)
	c.Path, c.Args = cmd.Path, cmd.Args[1:]
	return w.group.Start(ctx, c)
}

// WaitFor calls check until it succeeds, for at most 90 seconds.
func WaitFor(ctx context.Context, what string, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := check()
		if err == nil {
			return nil
		}
		if !chans.Sleep(ctx, 100*time.Millisecond) { // the interval of polling
			return fmt.Errorf("wait for %s: %w", what, errors.Join(ctx.Err(), err))
		}
	}
}
