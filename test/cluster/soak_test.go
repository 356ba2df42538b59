//go:build e2e

package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// answerLimit is how long a client of the soak may wait for an answer.
const answerLimit = 90 * time.Second

var (
	soakBackendHosts = []string{"b1", "b2", "b3", "b4", "b5"}
	soakClientHosts  = []string{"c1", "c2", "c3", "c4"}
)

type soakPlan struct {
	clients, backends int
	pace, lifetime    time.Duration
	duration          time.Duration
	long              bool
}

// planSoak returns the plan for a short run, or for a full-size run if TRUNKLINE_SOAK_TIME is set.
func planSoak(t *testing.T) soakPlan {
	plan := soakPlan{clients: 200, backends: 8, pace: 300 * time.Millisecond, lifetime: 10 * time.Second, duration: 25 * time.Second}
	if os.Getenv("TRUNKLINE_SOAK_TIME") != "" {
		plan = soakPlan{clients: 2000, backends: 50, pace: 3 * time.Second, lifetime: 3 * time.Minute, long: true}
	}
	plan.duration = setting(t, "TRUNKLINE_SOAK_TIME", plan.duration, time.ParseDuration)
	plan.clients = setting(t, "TRUNKLINE_CLIENTS", plan.clients, strconv.Atoi)
	return plan
}

// soak is a rig with many backends without a store, and with clients that come and go.
type soak struct {
	*rig
	plan soakPlan
}

// Connections, nodes and backends fail at random while clients connect, send and leave. Unless a room moves, each of its
// messages must be delivered or reported as lost through OnGap. No session or room may remain after all clients have left.
func TestNoMessageIsLostWhileEverythingBreaks(t *testing.T) {
	s := &soak{plan: planSoak(t)}
	spec := faultScenario{name: "soak", run: func(*rig) { s.breakEverything() }, mayGap: true, mayDrop: true, mayDisconnect: true}
	s.rig = newRig(t, spec, layout{voters: oneRegion, others: slices.Concat(soakBackendHosts, soakClientHosts)})
	defer s.reportProblems()
	s.startServers()
	before := s.heapSizes()
	groups := s.startTurnover()

	for until := time.Now().Add(s.plan.duration); time.Now().Before(until); s.run++ {
		s.runOnce()
		s.logProgress()
	}

	for _, g := range groups {
		g.Signal(syscall.SIGUSR1)
	}
	harness.WaitWithin(t, answerLimit, "all clients to leave", func() bool { return s.count("all left") == len(groups) })
	s.waitEmpty()
	s.checkMessages()
	if s.plan.long {
		s.waitMemoryReleased(before)
	}
}

func (s *soak) startServers() {
	s.nodes.AddFlags("--limit-conns-per-ip", "0", "--limit-logins-per-ip", "100000")
	s.nodes.Start()
	s.waitHealthy()
	for _, n := range s.nodes {
		s.watchLeases(n)
	}
	for i := range s.plan.backends {
		addrs := s.nodes.TunnelAddrs()
		first := i % len(addrs)
		b := &storedBackend{Name: soakBackendName(i), Secret: s.app.Secret, Addrs: slices.Concat(addrs[first:], addrs[:first])}
		if i%4 == 0 {
			b.Grace = shortGrace
		}
		s.startGoBackend(soakBackendHost(i), b)
	}
	s.waitAttached()
}

func soakBackendName(i int) string { return fmt.Sprint("backend-", i+1) }
func soakBackendHost(i int) string { return soakBackendHosts[i%len(soakBackendHosts)] }

// startTurnover starts one process of clients on each of their hosts. Rooms have ten clients on average.
func (s *soak) startTurnover() (groups []*harness.Process) {
	g := steadyClients{App: s.app.ID, Clients: s.plan.clients / len(soakClientHosts), Pace: s.plan.pace}
	s.size = g.Clients * len(soakClientHosts)
	for i := range max(1, s.size/10) {
		g.Rooms = append(g.Rooms, fmt.Sprint("soak", i+1))
	}
	for _, n := range s.nodes {
		g.Hosts = append(g.Hosts, n.IP)
	}
	for i, host := range soakClientHosts {
		g.Turnover = &turnover{Prefix: host, Lifetime: s.plan.lifetime, Seed: s.seed<<8 | uint64(i)}
		groups = append(groups, s.startRole(host, host, &g))
	}
	return groups
}

// breakEverything is one run, which lasts up to a minute. Processes fail one at a time, and connections fail meanwhile.
func (s *soak) breakEverything() {
	activity := func() int { return s.net.Dropped() + s.count("attached") + s.count("disconnected") }
	before := activity()
	stop := harness.Go(s.t, s.breakConnections)
	for until := time.Now().Add(min(time.Minute, s.plan.duration)); time.Now().Before(until); {
		time.Sleep(s.between(time.Second, 4*time.Second)) // the time between two faults
		if s.random.IntN(4) > 0 {
			s.restartBackend(s.random.IntN(s.plan.backends))
		} else {
			s.restartNode(s.randomNode())
		}
	}
	stop()
	s.waitEffect("a dropped packet or a broken connection", func() bool { return activity() > before })
}

func (s *soak) restartBackend(i int) {
	b := s.backends[soakBackendName(i)]
	s.killOrStop("backend", b.Process)
	s.record(event{Op: "killed", Backend: b.role.Name})
	time.Sleep(s.between(10*time.Millisecond, 3*time.Second)) // ends within the grace period, or after it
	s.startGoBackend(soakBackendHost(i), b.role)
}

func (s *soak) restartNode(n *harness.Node) {
	s.killOrStop("node", n.Process)
	time.Sleep(s.between(10*time.Millisecond, 5*time.Second)) // the node returns at any point of the failover
	n.Start()
	harness.WaitFor(s.t, "all nodes to be live", s.nodes.AllLive)
}

// killOrStop ends a process. Successive calls alternate between SIGKILL and SIGTERM, so that even a short run includes a
// crash.
func (s *soak) killOrStop(what string, p *harness.Process) {
	if s.count(what+" killed") <= s.count(what+" stopped") {
		s.record(event{Op: what + " killed"})
		p.Kill()
	} else {
		s.record(event{Op: what + " stopped"})
		p.Stop()
	}
}

// breakConnections repeatedly cuts the line between a node and another host for a moment, and then resets their connections.
func (s *soak) breakConnections(ctx context.Context) {
	random := rand.New(rand.NewPCG(s.seed, 7+uint64(s.run)))
	pause := func(least, most time.Duration) bool {
		return chans.Sleep(ctx, least+time.Duration(random.Int64N(int64(most-least)))) // the length of a fault, or the time between two
	}
	var nodeHosts []string
	for _, n := range s.nodes {
		nodeHosts = append(nodeHosts, n.Host.Name)
	}
	for pause(500*time.Millisecond, 3*time.Second) {
		hosts := [][]string{nodeHosts, soakBackendHosts, soakClientHosts}[random.IntN(3)]
		node := s.nodes[random.IntN(len(s.nodes))].Host
		other := s.net.Host(hosts[random.IntN(len(hosts))])
		if node == other {
			continue
		}
		s.record(event{Op: "line broken", Text: other.Name + " to " + node.Name})
		s.net.Cut(other, node)
		pause(10*time.Millisecond, 400*time.Millisecond)
		s.net.Heal()
		s.net.Reset(other, node)
		pause(100*time.Millisecond, 300*time.Millisecond)
		s.net.Heal()
	}
}

func (s *soak) logProgress() {
	counts := map[string]int{}
	for _, op := range []string{
		"sent", "broadcast", "gap", "left", "loaded", "line broken", "backend killed", "backend stopped", "node killed", "node stopped",
	} {
		counts[op] = s.count(op)
	}
	s.t.Logf("run %d: events so far: %v; heaps: %v", s.run, counts, s.heapSizes())
}

// checkMessages runs the checks that need the whole history.
func (s *soak) checkMessages() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checker.checkLossesAreReported()
	longest := slices.Max(append(s.checker.timings[groupNames[bystander]], s.checker.longest[bystander])) // the soak names no victims
	s.t.Logf("the longest wait for an answer was %v", longest.Round(time.Millisecond))
	if longest > answerLimit {
		s.t.Errorf("a client has waited %v for an answer, want at most %v", longest, answerLimit)
	}
}

// waitEmpty waits until all nodes and backends report zero sessions and zero rooms.
func (s *soak) waitEmpty() {
	since := time.Now()
	harness.Retry(s.t, 2*harness.Timeout, func() error {
		for _, n := range s.nodes {
			if status, err := n.AdminAPI().Status(s.t.Context()); err != nil || status.Sessions > 0 || status.Rooms > 0 {
				return fmt.Errorf("%s still has %d sessions and %d rooms (%v)", n.Name, status.Sessions, status.Rooms, err)
			}
		}
		for name := range s.backends {
			e := query(s.rig, func(k *checker) event { return k.serving[name] })
			if e.N > 0 || e.Sessions > 0 || e.Time().Before(since) {
				return fmt.Errorf("%s had %d rooms and %d sessions at %s", name, e.N, e.Sessions, e.Time().Format(time.TimeOnly))
			}
		}
		return nil
	})
}

// heapSizes returns the size of each node's heap in bytes, including garbage.
func (s *soak) heapSizes() (all []int) {
	for _, n := range s.nodes {
		all = append(all, int(n.Metric("go_memstats_heap_alloc_bytes")))
	}
	return all
}

// waitMemoryReleased waits until every node's heap is back to about its size before the clients connected. The timeout is
// long because an idle node collects garbage only every two minutes.
func (s *soak) waitMemoryReleased(before []int) {
	var now []int
	if !harness.Poll(5*time.Minute, func() bool {
		now = s.heapSizes()
		for i := range now {
			if now[i] > before[i]*3/2+16<<20 {
				return false
			}
		}
		return true
	}) {
		s.t.Errorf("the nodes used %v bytes before the clients connected, and %v after they left", before, now)
	}
	s.t.Logf("heaps before the clients connected: %v, after they left: %v", before, now)
}
