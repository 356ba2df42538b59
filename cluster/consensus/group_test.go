package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// runWithFakeClock runs a parallel test on a fake clock, so a busy machine cannot cause an election.
func runWithFakeClock(t *testing.T, test func(t *testing.T)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// Raft does not wait for the reader of a pipeline, which may still be in a connection's delay when the replicas have stopped.
		t.Cleanup(func() { time.Sleep(time.Second) })
		test(t)
	})
}

func fastTiming() Timing {
	return Timing{400 * time.Millisecond, 400 * time.Millisecond, 400 * time.Millisecond, 1600 * time.Millisecond, 0, 0}
}

func stableTiming() Timing {
	return Timing{time.Second, time.Second, time.Second, 4 * time.Second, 0, 0}
}

// group is a cluster of replicas, each on its own host in memory.
type group struct {
	t      *testing.T
	net    *memnet.Network
	dirs   []string
	ids    []string
	hosts  []*memnet.Host
	addrs  sync.Map // by ID; each start of a replica has a new port
	cutOff sync.Map // set of the isolated IDs
	peers  []*peer
	change func(i int, cfg *Config)
}

// newGroup starts a cluster with the given number of voters and commits its Form command.
func newGroup(t *testing.T, voters int, change func(i int, cfg *Config)) *group {
	t.Helper()
	g := &group{t: t, net: memnet.New(1), change: change}
	for range voters {
		g.reserveReplica()
	}
	for i := range voters {
		p := openPeer(t, g.config(i))
		if i == 0 {
			if err := p.Bootstrap(g.ids...); err != nil {
				t.Fatal(err)
			}
		}
		g.peers[i] = p.run(t)
	}
	g.waitLeader().commit(t, formCommand())
	return g
}

// reserveReplica assigns a directory, an ID and a host to a new replica, and returns the replica's index in g.peers.
func (g *group) reserveReplica() int {
	i := len(g.peers)
	g.dirs = append(g.dirs, g.t.TempDir())
	g.ids = append(g.ids, fmt.Sprintf("n%d.1", i))
	g.hosts = append(g.hosts, g.net.Host(fmt.Sprint("host", i), fmt.Sprint("10.0.0.", i+1)))
	g.peers = append(g.peers, nil)
	return i
}

func (g *group) config(i int) Config {
	cfg := testConfig(g.dirs[i])
	cfg.ID, cfg.Timing = g.ids[i], fastTiming()
	host := g.hosts[i]
	ln, err := host.Listen(":0")
	testenv.Check(g.t, err)
	self := cfg.ID
	g.addrs.Store(self, ln.Addr().String())
	cfg.Listener = ln
	cfg.Dial = func(ctx context.Context, id string) (net.Conn, error) {
		addr, known := g.addrs.Load(id)
		if !known || g.isCutOff(self) || g.isCutOff(id) {
			return nil, errUnreachable
		}
		return host.Dial(ctx, addr.(string))
	}
	if g.change != nil {
		g.change(i, &cfg)
	}
	return cfg
}

var errUnreachable = errors.New("unreachable")

// isolate breaks a replica's connections, and makes its dials and those to it fail until heal. A dial that merely waited would
// deliver its old request afterwards.
func (g *group) isolate(i int) {
	g.cutOff.Store(g.ids[i], true)
	name := g.hosts[i].Name()
	g.net.Partition([]string{name})
	for _, other := range g.hosts {
		g.net.Break(name, other.Name())
	}
}

func (g *group) heal() {
	g.net.Heal()
	g.cutOff.Clear()
}

func (g *group) isCutOff(id string) bool {
	_, cut := g.cutOff.Load(id)
	return cut
}

func (g *group) startReplica(i int) *peer {
	g.t.Helper()
	g.peers[i] = startPeer(g.t, g.config(i))
	return g.peers[i]
}

func (g *group) stopReplica(i int) {
	g.t.Helper()
	if err := g.peers[i].stop(); err != nil {
		g.t.Error(err)
	}
	g.peers[i] = nil
}

func (g *group) addNonvoter() int {
	g.t.Helper()
	i := g.reserveReplica()
	p := openPeer(g.t, g.config(i))
	if err := g.waitLeader().AddNonvoter(g.t.Context(), g.ids[i]); err != nil {
		g.t.Fatal(err)
	}
	g.peers[i] = p.run(g.t)
	return i
}

func (g *group) index(p *peer) int { return slices.Index(g.peers, p) }

// waitLeader waits for a leader other than the given replicas.
func (g *group) waitLeader(but ...*peer) *peer {
	g.t.Helper()
	var found *peer
	waitFor(g.t, "a leader", func() bool {
		for _, p := range g.peers {
			if p != nil && !slices.Contains(but, p) && p.IsLeader() && p.Barrier(g.t.Context()) == nil {
				found = p
				return true
			}
		}
		return false
	})
	return found
}

func (g *group) follower() int {
	g.t.Helper()
	lead := g.waitLeader()
	for i, p := range g.peers {
		if p != nil && p != lead {
			return i
		}
	}
	g.t.Fatal("no follower")
	return -1
}

// waitConverged waits until every running replica has the leader's table.
func (g *group) waitConverged() {
	g.t.Helper()
	lead := g.waitLeader()
	for i, p := range g.peers {
		if p == nil {
			continue
		}
		if err := p.table.WaitIndex(g.t.Context(), lead.table.Index()); err != nil {
			g.t.Fatal(err)
		}
		waitFor(g.t, fmt.Sprintf("the table of replica %d to be the leader's", i), func() bool {
			return tableChecksum(p.table) == tableChecksum(lead.table)
		})
	}
}

// voters returns the voter IDs in the leader's configuration.
func (g *group) voters() (ids []string) {
	for _, s := range g.waitLeader().Servers() {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}
