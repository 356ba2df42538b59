//go:build e2e

package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

type soakPlan struct {
	clients, backends int
	pace, lifetime    time.Duration
	duration          time.Duration
	long              bool
}

// planSoak returns the plan for a short run, or for a full-size run if TRUNKLINE_SOAK_TIME is set.
func planSoak(t *testing.T) soakPlan {
	text := os.Getenv("TRUNKLINE_SOAK_TIME")
	if text == "" {
		return soakPlan{clients: 200, backends: 8, pace: 300 * time.Millisecond, lifetime: 10 * time.Second, duration: 25 * time.Second}
	}
	during, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("TRUNKLINE_SOAK_TIME: %v", err)
	}
	return soakPlan{clients: 2000, backends: 50, pace: 3 * time.Second, lifetime: 3 * time.Minute, duration: during, long: true}
}

// soak is a scenario with SDK clients and SDK backends on separate hosts.
type soak struct {
	*scenario
	plan         soakPlan
	app          harness.App
	ledger       *soakLedger
	backends     []*harness.Process
	backendHosts []*faultnet.Host
	clientHosts  []*faultnet.Host

	mu     sync.Mutex
	faults map[string]int // number of injected faults of each kind
}

// Connections, nodes and backends fail at random while clients connect, send and leave. Unless a room moves, each of its
// messages must be delivered or reported as lost through OnGap. No session or room may remain after all clients have left.
func TestNoMessageIsLostWhileEverythingBreaks(t *testing.T) {
	testenv.CountsMessages(t)
	s := startSoak(t)
	before := s.heapSizes()
	groups := s.startClients()

	stop := harness.Go(t, func(ctx context.Context) { s.breakConnections(ctx.Done()) })
	s.breakProcesses(time.Now().Add(s.plan.duration))
	stop()

	for _, c := range groups {
		c.Signal(syscall.SIGUSR1)
	}
	harness.WaitWithin(t, replyTimeout+harness.Timeout, "all clients to finish", func() bool {
		s.ledger.mu.Lock()
		defer s.ledger.mu.Unlock()
		return s.ledger.finishedGroups == len(groups)
	})
	s.ledger.checkFinishedClients(time.Now())
	s.waitEmpty()
	if s.plan.long {
		s.waitMemoryReleased(before)
	}
	t.Logf("faults: %v", s.faults)
	t.Log(s.ledger)
	s.ledger.reportViolations(t)
}

func startSoak(t *testing.T) *soak {
	t.Helper()
	hosts := []string{"b1", "b2", "b3", "b4", "b5", "c1", "c2", "c3", "c4"}
	s := &soak{
		// It is not parallel. Beside other clusters, its reconnecting clients can keep the nodes from a quorum for good.
		scenario: newScenarioWith(t, processes{t}, testenv.Seed(t), oneRegion, hosts),
		plan:     planSoak(t), app: harness.NewApp("soak"), ledger: newSoakLedger(), faults: map[string]int{},
	}
	s.backendHosts, s.clientHosts = s.net.Hosts[3:8], s.net.Hosts[8:]
	s.nodes.AddFlags("--limit-conns-per-ip", "0", "--limit-logins-per-ip", "100000")
	s.nodes.Start().WaitHealthy()
	for i := range s.plan.backends {
		s.backends = append(s.backends, s.startBackend(i))
	}
	harness.WaitFor(t, "all backends to attach", func() bool {
		s.ledger.mu.Lock()
		defer s.ledger.mu.Unlock()
		return len(s.ledger.attached) == s.plan.backends
	})
	return s
}

func (s *soak) startBackend(i int) *harness.Process {
	r := soakBackend{Name: fmt.Sprint("backend-", i+1), Secret: s.app.Secret, Addrs: s.nodes.TunnelAddrs()}
	if i%4 == 0 {
		r.Grace = shortGrace
	}
	return harness.StartRole(s.t, s.backendHosts[i%len(s.backendHosts)], r.Name, &r, s.ledger.record)
}

// startClients starts one client process on each client host. Rooms have ten clients on average.
func (s *soak) startClients() (groups []*harness.Process) {
	var rooms, hosts []string
	for i := range s.plan.clients / 10 {
		rooms = append(rooms, fmt.Sprintf("soak%d", i+1))
	}
	for _, n := range s.nodes {
		hosts = append(hosts, n.IP)
	}
	for i, host := range s.clientHosts {
		r := soakClients{
			Name: host.Name, App: s.app.ID, Clients: s.plan.clients / len(s.clientHosts), Rooms: rooms, Hosts: hosts,
			Pace: s.plan.pace, Lifetime: s.plan.lifetime, Seed: s.seed<<8 | uint64(i),
		}
		group := harness.StartRole(s.t, host, host.Name, &r, s.ledger.record)
		if s.plan.long {
			// Real clients take no CPU time from the nodes or the network. Here, thousands that reconnect could starve both.
			harness.Check(s.t, syscall.Setpriority(syscall.PRIO_PGRP, group.PID(), 10))
		}
		groups = append(groups, group)
	}
	return groups
}

func (s *soak) countFault(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[what]++
}

// killOrStop ends a process. Successive calls alternate between SIGKILL and SIGTERM, so that even a short run includes a
// crash.
func (s *soak) killOrStop(what string, p *harness.Process) {
	s.mu.Lock()
	kill := s.faults[what+" killed"] <= s.faults[what+" stopped"]
	s.mu.Unlock()
	if kill {
		p.Kill()
		s.countFault(what + " killed")
	} else {
		p.Stop()
		s.countFault(what + " stopped")
	}
}

// waitEmpty waits until all nodes and backends report zero sessions and zero rooms.
func (s *soak) waitEmpty() {
	harness.Retry(s.t, 2*harness.Timeout, func() error {
		for _, n := range s.nodes {
			if status, err := n.AdminAPI().Status(s.t.Context()); err != nil || status.Sessions > 0 || status.Rooms > 0 {
				return fmt.Errorf("%s still has %d sessions and %d rooms (%v)", n.Name, status.Sessions, status.Rooms, err)
			}
		}
		s.ledger.mu.Lock()
		defer s.ledger.mu.Unlock()
		for backend, h := range s.ledger.backendStats {
			if h.N > 0 || h.Sessions > 0 {
				return fmt.Errorf("%s still has %d rooms and %d sessions", backend, h.N, h.Sessions)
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

// breakConnections repeatedly cuts the link between two random hosts for a moment, and then resets their connections.
func (s *soak) breakConnections(done <-chan struct{}) {
	random := rand.New(rand.NewPCG(s.seed, 7))
	pick := func(of []*faultnet.Host) *faultnet.Host { return of[random.IntN(len(of))] }
	pause := func(least, most time.Duration) bool {
		select {
		case <-time.After(least + time.Duration(random.Int64N(int64(most-least)))): // the length of a fault, or the time between two
			return true
		case <-done:
			return false
		}
	}
	nodes := s.net.Hosts[:len(s.nodes)]
	for pause(500*time.Millisecond, 3*time.Second) {
		a, b := pick(nodes), pick(nodes)
		what := "link"
		switch random.IntN(3) {
		case 0:
			what, a = "tunnels", pick(s.backendHosts)
		case 1:
			what, a = "clients", pick(s.clientHosts)
		}
		if a == b {
			continue
		}
		s.countFault(what)
		s.net.Cut(a, b)
		pause(10*time.Millisecond, 400*time.Millisecond)
		s.net.Heal()
		s.net.Reset(a, b)
		pause(100*time.Millisecond, 300*time.Millisecond)
		s.net.Heal()
	}
}

// breakProcesses stops and restarts random backends and nodes, one at a time, until the given time.
func (s *soak) breakProcesses(until time.Time) {
	report := time.Now()
	// A rest is the time between two faults, or a downtime that ends at any point of the failover.
	rest := func(least, most time.Duration) { time.Sleep(least + time.Duration(s.random.Int64N(int64(most-least)))) }
	for rest(time.Second, 3*time.Second); time.Now().Before(until); rest(time.Second, 4*time.Second) {
		if time.Since(report) > 30*time.Second {
			report = time.Now()
			s.ledger.checkFinishedClients(report.Add(-10 * time.Second))
			s.t.Logf("%v; heaps: %v", s.ledger, s.heapSizes())
			s.ledger.reportViolations(s.t)
		}
		if s.random.IntN(4) > 0 {
			i := s.random.IntN(len(s.backends))
			s.killOrStop("backend", s.backends[i])
			rest(10*time.Millisecond, 3*time.Second)
			s.backends[i] = s.startBackend(i)
			continue
		}
		n := s.randomNode()
		s.killOrStop("node", n.Process)
		rest(10*time.Millisecond, 5*time.Second)
		n.Start()
		harness.WaitFor(s.t, "all nodes to be live", s.nodes.AllLive)
	}
}
