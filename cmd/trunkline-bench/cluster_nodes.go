package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// In the benchmark `cluster`, each node has its own loopback address, and listens on these ports.
const (
	clientPort = ":7080"
	tunnelPort = ":7147"
	adminPort  = ":7180"
	nodePort   = ":7947"
)

const (
	regions         = 5
	maxClusterNodes = 250
)

// servedCluster is a cluster of `trunkline serve` processes with their data on disk, and one app.
type servedCluster struct {
	nodes  []*subprocess.Dev
	secret string // of the app
	client *http.Client
	leader *subprocess.Dev // nil before findLeader
	term   float64         // the Raft term at the last findLeader
}

// start generates the app's secret, creates the HTTP client, and launches size nodes with their data on disk. flags returns the flags of
// node i, including its addresses.
func (c *servedCluster) start(ctx context.Context, e *environment, binary string, size int, flags func(i int) []string) (err error) {
	c.secret = rand.Text()
	c.client = &http.Client{Timeout: setupTimeout, Transport: &http.Transport{MaxIdleConnsPerHost: concurrency}}
	c.nodes, err = e.launch(ctx, clusterPlan{binary: binary, size: size, serve: true, disk: true, flags: flags})
	return err
}

// regionalFlags returns the flags of node i: its own loopback address and ports, one of five regions in turn, the profile multi-region,
// and settings that let the benchmark's app and logins in. The regions are only labels: loopback adds no delay.
func regionalFlags(i int) []string {
	ip := fmt.Sprintf("127.0.1.%d", i+1)
	return []string{
		"--region", fmt.Sprintf("region-%d", i%regions+1), "--profile=multi-region", "--bind-addr", ip, "--advertise-addr", ip,
		"--client-addr", clientPort, "--tunnel-addr", tunnelPort, "--admin-addr", ip + adminPort, "--node-addr", nodePort,
		"--apps=open", "--limit-logins-per-ip=10000", "--drain=1ms",
	}
}

// attachBackends starts in this process one native backend for each node, one after another, and fails if one does not attach within
// setupTimeout. The backends ignore all messages, and run until stop is called, which the caller must do after an error too.
func (c *servedCluster) attachBackends(ctx context.Context) (stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	stop = func() { cancel(); running.Wait() }

	for _, n := range c.nodes {
		attached := make(chan struct{})
		notify := sync.OnceFunc(func() { close(attached) })
		backend, err := sdk.NewBackend(sdk.BackendConfig{
			Addrs: []string{n.Tunnel}, Plain: true, Secret: sdk.Secret(c.secret), Login: &sdk.Login{Nickname: &sdk.NicknameLogin{}},
			OnAttached: func(string) { notify() }, Log: slog.New(slog.DiscardHandler),
		}, sdk.Handlers{Message: func(*sdk.Room, *sdk.Session, []byte) {}})
		if err != nil {
			return stop, err
		}

		running.Go(func() { _ = backend.Run(ctx) })
		select {
		case <-attached:
		case <-ctx.Done():
			return stop, ctx.Err()
		case <-time.After(setupTimeout):
			return stop, fmt.Errorf("no backend has attached to %s within %v", n.Tunnel, setupTimeout)
		}
	}
	return stop, nil
}

// api returns a client of the app's HTTP API at the node that gets request i. Requests go to all nodes in turn.
func (c *servedCluster) api(i int) sdk.API {
	return sdk.API{URL: "http://" + c.nodes[i%len(c.nodes)].Client, App: wire.AppIDOf(c.secret).String(), HTTPClient: c.client}
}

// findLeader polls the nodes' metrics until one leads, for at most setupTimeout, and stores that node and its Raft term in c.
func (c *servedCluster) findLeader(ctx context.Context) error {
	return retry(ctx, setupTimeout, func() error {
		for _, n := range c.nodes {
			metrics, err := subprocess.Get(ctx, "http://"+n.Admin+"/metrics")
			if err != nil {
				return fmt.Errorf("%w; output of the node: %s", err, n.Tail())
			}
			if numberAfter(metrics, "\ntrunkline_raft_leading ") == 1 {
				c.leader = n
				c.term = numberAfter(metrics, "\ntrunkline_raft_term ")
				return nil
			}
		}
		return fmt.Errorf("none of %d nodes leads", len(c.nodes))
	})
}

// counters are a cluster's CPU time, traffic and memory at one time, or the difference of two such readings.
type counters struct {
	seconds                   float64
	followerCPU, leaderCPU    float64 // in seconds; the mean of the followers
	clusterBytes, leaderBytes float64 // sent to other nodes; for the leader, only over TCP
	followerMemory            float64 // resident bytes at the later reading; the mean of the followers
}

// read returns the cluster's current CPU time, traffic and memory, as the operating system counts them, without a request to any node. It
// fails if a node has exited.
func (c *servedCluster) read(ctx context.Context) (out counters, err error) {
	external, fromLeader, err := tcpBytes(ctx, c.leader.PID())
	if err != nil {
		return out, err
	}
	out.seconds = float64(time.Now().UnixMicro()) / 1e6
	all, err := loopbackBytes()
	if err != nil {
		return out, err
	}
	out.clusterBytes = all - external
	out.leaderBytes = fromLeader

	for _, n := range c.nodes {
		var u usage
		u.addProcess(fmt.Sprint(n.PID()))
		if n == c.leader {
			out.leaderCPU = u.cpuSeconds
			continue
		}
		out.followerCPU += u.cpuSeconds / float64(len(c.nodes)-1)
		out.followerMemory += u.memoryBytes / float64(len(c.nodes)-1)
	}
	return out, checkRunning(c.nodes)
}

// during returns how the counters change while work runs.
func (c *servedCluster) during(ctx context.Context, work func() error) (counters, error) {
	before, err := c.read(ctx)
	if err != nil {
		return counters{}, err
	}
	if err := work(); err != nil {
		return counters{}, err
	}
	after, err := c.read(ctx)
	return after.minus(before, 1), err
}

// minus returns c with times × other subtracted from its duration, CPU times and traffic. The memory stays that of c.
func (c counters) minus(other counters, times float64) counters {
	c.seconds -= times * other.seconds
	c.followerCPU -= times * other.followerCPU
	c.leaderCPU -= times * other.leaderCPU
	c.clusterBytes -= times * other.clusterBytes
	c.leaderBytes -= times * other.leaderBytes
	return c
}

// above returns c minus the CPU time and traffic of the reading idle, scaled to c's duration: the cost beyond that of an idle cluster.
func (c counters) above(idle counters) counters { return c.minus(idle, c.seconds/idle.seconds) }

func (c counters) dividedBy(n float64) counters { return c.minus(c, 1-1/n) }
