// Package gossip shares the member list, node addresses and backend loads between nodes, using hashicorp/memberlist. This
// information may be stale or wrong, so the cluster never uses it to move a room or remove a voter.
//
// Traffic is encrypted with the cluster's keys and labeled with the cluster's name. The package drops all other traffic, and
// limits the size of packets and streams before decrypting them. It rejects nodes with invalid metadata or with another
// cluster incarnation.
//
// A node keeps trying to join any seed that is missing from the member list, so the pool merges again after a partition.
//
// New only binds the sockets. Run owns the package's goroutines and waits for them. The goroutines of memberlist stop within
// one probe interval after Run returns.
package gossip

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
)

const (
	loadInterval   = time.Second
	rejoinInterval = 10 * time.Second // time between attempts to join missing seeds; 1 s if the node has no peers
	parallelJoins  = 8
	reclaimDelay   = 10 * time.Second // time until a dead node's name is accepted at a new address
)

var (
	// ErrIncarnation is returned for an attempt to change the cluster incarnation without a restart.
	ErrIncarnation = errors.New("node belongs to another cluster incarnation")
	// ErrNotRunning is returned by Leave and AnnounceLeave before Run starts and after it ends.
	ErrNotRunning = errors.New("gossip is not running")
)

// Gossip runs memberlist for this node. It keeps the list of members, and sends the node's metadata and backend loads to its peers.
type Gossip struct {
	cfg        Config
	log        *loglimit.Logger
	foreignLog *loglimit.Logger // logs rejected nodes of other clusters
	transport  *transport
	ring       memberlist.Keyring
	members    memberTable
	clock      clockCheck

	wg          sync.WaitGroup
	left        atomic.Bool
	metaChanged chan struct{}

	mu   sync.Mutex
	meta Meta
	list *memberlist.Memberlist // nil unless running
}

// New validates the configuration, loads the keys, binds the sockets, and returns a Gossip that is not yet running.
func New(cfg Config) (_ *Gossip, err error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	g := &Gossip{
		cfg:         cfg,
		log:         loglimit.New(cfg.Log, loglimit.Interval),
		foreignLog:  loglimit.New(cfg.Log, time.Hour),
		members:     memberTable{byName: make(map[string]Member)},
		metaChanged: make(chan struct{}, 1),
		meta:        cfg.Meta,
	}

	if err := errors.Join(cfg.validate(), g.loadKeys()); err != nil {
		return nil, fmt.Errorf("invalid gossip configuration: %w", err)
	}
	g.transport, err = newTransport(&cfg, g.log)
	if err != nil {
		return nil, err
	}
	return g, nil
}

// Addr returns the listen address.
func (g *Gossip) Addr() netip.AddrPort { return g.transport.bound }

// AdvertiseAddr returns the address at which peers reach this node.
func (g *Gossip) AdvertiseAddr() netip.AddrPort { return g.transport.advertise }

// Close releases the sockets. It is only needed if Run is never called.
func (g *Gossip) Close() { _ = g.transport.Shutdown() }

// Run starts memberlist, and until ctx ends receives its traffic, joins missing seeds, applies new keys and publishes this node's metadata
// and loads. It then closes the sockets. Peers then consider this node dead, unless Leave was called first.
func (g *Gossip) Run(ctx context.Context) error {
	if g.transport.isClosed() {
		return errors.New("start gossip: already closed")
	}
	list, err := memberlist.Create(g.memberlistConfig())
	if err != nil {
		g.Close()
		return fmt.Errorf("start gossip: %w", err)
	}

	g.wg.Go(func() { g.transport.receiveLoop(g.transport.acceptStream) })
	g.wg.Go(func() { g.transport.receiveLoop(g.transport.readPacket) })
	g.wg.Go(func() { g.rejoinLoop(ctx, list) })
	g.wg.Go(func() { g.watchKeys(ctx) })

	g.setList(list)
	g.publishLoop(ctx, list)
	g.setList(nil)

	g.Close() // interrupts pending joins
	g.wg.Wait()
	return list.Shutdown()
}

func (g *Gossip) setList(list *memberlist.Memberlist) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.list = list
}

func (g *Gossip) memberlistConfig() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = g.cfg.Name
	c.Label = g.cfg.Cluster
	c.Transport = g.transport
	c.Keyring = &g.ring
	c.BindPort = int(g.Addr().Port())
	c.ProtocolVersion = memberlist.ProtocolVersionMax
	c.EnableCompression = false

	t := g.cfg.Profile.Timing()
	c.ProbeInterval = t.Probe
	c.ProbeTimeout = t.ProbeTimeout
	c.SuspicionMult = t.Suspicion
	c.PushPullInterval = t.PushPull
	c.TCPTimeout = t.Stream
	c.DeadNodeReclaimTime = reclaimDelay

	d := delegate{g}
	c.Delegate, c.Events, c.Alive, c.Merge, c.Ping = d, d, d, d, d
	c.Logger = log.New(d, "", 0)
	return c
}

func (g *Gossip) localMeta() Meta {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.meta
}

// UpdateMeta validates and replaces this node's metadata, which peers usually see within a second. Meta.Incarnation must be set before
// Run. Once it is set, an attempt to change it fails with ErrIncarnation.
func (g *Gossip) UpdateMeta(m Meta) error {
	if err := m.Validate(); err != nil {
		return fmt.Errorf("update gossip metadata: %w", err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.meta.Incarnation != [16]byte{} && m.Incarnation != g.meta.Incarnation {
		return fmt.Errorf("update gossip metadata: %w", ErrIncarnation)
	}
	g.meta = m
	chans.Wake(g.metaChanged)
	return nil
}

// publishLoop sends this node's metadata to its peers whenever it changes. Every second, it sends the backend loads and compares the clock
// with the peers' clocks. It stops doing so once the node has left, and returns when ctx ends.
func (g *Gossip) publishLoop(ctx context.Context, list *memberlist.Memberlist) {
	tick := time.Tick(loadInterval)
	for !g.left.Load() {
		select {
		case <-g.metaChanged:
			_ = list.UpdateNode(time.Nanosecond) // do not wait for the broadcast, which stays queued after the timeout
		case <-tick:
			g.clock.update(g.cfg.Now(), g.livePeers(), g.cfg.Log)
			g.sendLoads(list)
		case <-ctx.Done():
			return
		}
	}
	<-ctx.Done()
}

func (g *Gossip) sendLoads(list *memberlist.Memberlist) {
	loads, to := g.cfg.Loads()
	if len(loads) == 0 {
		return
	}

	var peers []Member
	if to == "" {
		peers = g.livePeers()
	} else if peer, known := g.Member(to); known {
		peers = []Member{peer}
	}

	for len(loads) > 0 && len(peers) > 0 {
		var packet []byte
		packet, loads = appendLoads(nil, g.cfg.Name, loads)
		for _, peer := range peers {
			_ = list.SendBestEffort(peer.memberlistNode(), packet) // a lost packet is harmless, because loads are resent
		}
	}
}

// rejoinLoop removes long-gone members from the list and joins the missing seeds, every 10 s. While the node has no live peers, it does so
// every second, and warns of failed joins. It returns when the node has left or ctx ends.
func (g *Gossip) rejoinLoop(ctx context.Context, list *memberlist.Memberlist) {
	log := loglimit.New(g.cfg.Log, time.Minute)
	for !g.left.Load() {
		g.members.prune()
		err := g.joinMissingSeeds(list)
		pause := rejoinInterval
		if len(g.livePeers()) == 0 {
			pause /= 10
			if err != nil && ctx.Err() == nil {
				log.Warn("gossip: cannot join any peer; retrying", "err", err)
			}
		}
		if !chans.Sleep(ctx, pause) {
			return
		}
	}
}

func (g *Gossip) joinMissingSeeds(list *memberlist.Memberlist) error {
	skip := map[netip.AddrPort]bool{g.Addr(): true, g.AdvertiseAddr(): true}
	for _, peer := range g.livePeers() {
		skip[peer.Addr] = true
	}

	seeds := g.cfg.Seeds()
	errs := make([]error, len(seeds))
	var joins errgroup.Group
	joins.SetLimit(parallelJoins)
	for i, seed := range seeds {
		addr, err := netip.ParseAddrPort(seed)
		if err != nil || skip[addr] {
			errs[i] = err
			continue
		}
		skip[addr] = true
		joins.Go(func() error {
			// Join the seed, unless it has become a live peer meanwhile. One join reveals all members, and joining each member separately would
			// make a cluster's start cost O(N³).
			if !slices.ContainsFunc(g.livePeers(), func(peer Member) bool { return peer.Addr == addr }) {
				errs[i] = join(list, seed)
			}
			return nil
		})
	}

	_ = joins.Wait()
	return errors.Join(errs...)
}

// join joins the gossip pool of the node at addr by exchanging state with it. It shortens memberlist's error to one line, and adds a hint
// for the operator if the error suggests mismatched keys.
func join(list *memberlist.Memberlist, addr string) error {
	_, err := list.Join([]string{addr})
	if err == nil {
		return nil
	}
	text := strings.Join(strings.Fields(err.Error()), " ") // memberlist returns a multi-line list
	if _, reason, ok := strings.Cut(text, addr+": "); ok {
		text = reason
	}
	if strings.Contains(text, "no installed keys") || strings.Contains(text, "encryption is") || strings.HasSuffix(text, "EOF") {
		text += " (check that both nodes use the same key file)"
	}
	return fmt.Errorf("join %s: %s", addr, text)
}
