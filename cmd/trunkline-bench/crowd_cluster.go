package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/sdk"
)

const crowdBackends = 10

// oneThread is an environment setting for the backend and client processes. It keeps them from spinning on the CPUs that the nodes need.
const oneThread = "GOMAXPROCS=1"

// crowdCluster holds the processes of the benchmark `crowd`: the nodes, the backends and the client processes.
type crowdCluster struct {
	servedCluster
	env      *environment
	caFile   string // empty unless the clients use TLS
	backends []*subprocess.Process
	clients  []clientProcess
}

type clientProcess struct {
	*subprocess.Process
	orders net.Conn
}

// startWithApp starts the nodes with default timeouts, and creates the app. The only raised limit is the share of a node's
// file descriptors that one app may use.
func (c *crowdCluster) startWithApp(ctx context.Context, binary string, size int, useTLS bool) error {
	flags := []string{"--bind-addr=127.0.0.1", "--advertise-addr=127.0.0.1", "--limit-conns-per-app=0"}
	for _, port := range []string{"client", "tunnel", "tcp", "udp", "admin", "node", "gossip"} {
		flags = append(flags, "--"+port+"-addr=127.0.0.1:0")
	}
	if useTLS {
		c.caFile = filepath.Join(c.env.dir, certificateFile)
		cert, err := selfSignedCertificate()
		if err != nil {
			return err
		}
		if err := writeCertificate(c.caFile, cert); err != nil {
			return err
		}
		flags = append(flags, "--tls=both", "--tls-cert", c.caFile, "--tls-key", c.caFile) // the API's client uses no TLS
	}
	if err := c.start(ctx, c.env, binary, size, func(int) []string { return flags }); err != nil {
		return err
	}

	operator, err := admin.NewClient(c.nodes[0].Admin, "", nil)
	if err == nil {
		_, err = operator.CreateApp(ctx, admin.CreateAppRequest{Secret: c.secret})
	}
	return err
}

// startBackends creates the file with the users' tallies, moves the leader to the front of c.nodes, and starts crowdBackends backend
// processes. They attach to the nodes in turn, and fall back on the other nodes.
func (c *crowdCluster) startBackends(ctx context.Context, users int) error {
	tallies := filepath.Join(c.env.dir, "tallies")
	if err := os.WriteFile(tallies, make([]byte, users*tallySize), 0o600); err != nil {
		return err
	}

	if err := c.findLeader(ctx); err != nil {
		return err
	}
	leader := slices.Index(c.nodes, c.leader)
	c.nodes[0], c.nodes[leader] = c.nodes[leader], c.nodes[0]

	for i := range crowdBackends {
		args := []string{"crowd-backend", fmt.Sprint(i), tallies}
		for j := range c.nodes {
			args = append(args, c.nodes[(i+j)%len(c.nodes)].Tunnel)
		}
		p, err := c.env.startChild(ctx, args, "BENCH_SECRET="+c.secret, oneThread)
		if err != nil {
			return err
		}
		c.backends = append(c.backends, p)
	}
	return nil
}

// urlOf returns the URL at which the clients reach node n.
func (c *crowdCluster) urlOf(n *subprocess.Dev) string {
	if c.caFile != "" {
		return "wss://" + n.Client
	}
	return "ws://" + n.Client
}

// backendsOf returns the indexes of the running backends that first attached to node n.
func (c *crowdCluster) backendsOf(n *subprocess.Dev) (backends []uint32) {
	for i := slices.Index(c.nodes, n); i < len(c.backends); i += len(c.nodes) {
		if c.backends[i].Running() {
			backends = append(backends, uint32(i))
		}
	}
	return backends
}

func (c *crowdCluster) createRooms(ctx context.Context, n int) ([]string, error) {
	defer c.client.CloseIdleConnections()
	token, err := sdk.IssueToken(sdk.Secret(c.secret), sdk.UserToken{User: "host"})
	if err != nil {
		return nil, err
	}

	rooms := make([]string, n)
	defer mathrand.Shuffle(n, func(i, j int) { rooms[i], rooms[j] = rooms[j], rooms[i] }) // so that any part is a fair sample
	return rooms, runParallel(ctx, len(c.nodes), func(ctx context.Context, node int) error {
		own := rooms[node*n/len(c.nodes) : (node+1)*n/len(c.nodes)]
		return runParallel(ctx, len(own), func(ctx context.Context, i int) (err error) {
			own[i], err = c.api(node).Create(ctx, token, nil)
			return err
		})
	})
}

// connectClients starts the client processes, waits until all users are in their rooms, and returns the processes' combined report. The
// first process has the SDK's clients, one in each sampled room, and lightProcesses more share the rest.
func (c *crowdCluster) connectClients(ctx context.Context, lightProcesses, users int, rooms []string) (crowdReport, error) {
	share := crowdShare{App: c.api(0).App, Secret: c.secret, CAFile: c.caFile, Rooms: rooms}
	for _, n := range c.nodes {
		share.Addrs = append(share.Addrs, c.urlOf(n))
	}

	for range 1 + lightProcesses {
		p, err := c.env.startChild(ctx, []string{"crowd-clients"}, oneThread)
		if err != nil {
			return crowdReport{}, err
		}
		orders, err := net.DialTimeout("tcp", p.ReadyLine(), setupTimeout)
		if err != nil {
			return crowdReport{}, err
		}
		context.AfterFunc(ctx, func() { orders.Close() })
		c.clients = append(c.clients, clientProcess{p, orders})
	}

	shares := slices.Repeat([]crowdShare{share}, len(c.clients))
	shares[0].UsesSDK = true
	for user := range users {
		own := &shares[1+user*lightProcesses/users]
		if user%crowdPerRoom == 0 && user/crowdPerRoom < sampledRooms {
			own = &shares[0]
		}
		own.Users = append(own.Users, user)
	}
	return c.orderEach(func(i int) crowdOrder { return crowdOrder{Join: &shares[i]} })
}

func (c *crowdCluster) order(o crowdOrder) (crowdReport, error) {
	return c.orderEach(func(int) crowdOrder { return o })
}

// orderEach sends each client process its order concurrently, and returns the sum of their reports and the first error.
func (c *crowdCluster) orderEach(order func(i int) crowdOrder) (crowdReport, error) {
	reports := make([]crowdReport, len(c.clients))
	var group errgroup.Group
	for i, p := range c.clients {
		group.Go(func() error {
			if err := errors.Join(json.NewEncoder(p.orders).Encode(order(i)), json.NewDecoder(p.orders).Decode(&reports[i])); err != nil {
				return fmt.Errorf("ask a client process: %w; output: %s", err, p.Tail())
			} else if reports[i].Err != "" {
				return errors.New(reports[i].Err)
			}
			return nil
		})
	}
	err := group.Wait()

	var sum crowdReport
	for _, r := range reports {
		sum.add(r)
	}
	return sum, err
}

func (r *crowdReport) add(other crowdReport) {
	r.RoundTrips = append(r.RoundTrips, other.RoundTrips...)
	r.Returns = append(r.Returns, other.Returns...)
	r.Pauses = append(r.Pauses, other.Pauses...)
	r.Sent += other.Sent
	r.Lost += other.Lost
	r.Repeated += other.Repeated
	r.Retried += other.Retried
	if r.Disconnects == nil {
		r.Disconnects = map[string]int{}
	}
	for reason, n := range other.Disconnects {
		r.Disconnects[reason] += n
	}
}

// kill sends SIGKILL, and waits until the process has exited and so can answer no more messages. It returns the time of the signal.
func kill(p *subprocess.Process) time.Time {
	at := time.Now()
	p.Kill()
	<-p.Done()
	return at
}

// printWarnings prints the end of each node's log, which explains most disconnects.
func (c *crowdCluster) printWarnings() {
	for _, n := range c.nodes {
		fmt.Fprintln(os.Stderr, n.Tail())
	}
}

func (c *crowdCluster) server() *server {
	s := &server{name: c.env.name}
	for _, n := range c.nodes {
		s.adminURLs = append(s.adminURLs, "http://"+n.Admin)
	}
	return s
}

func (c *crowdCluster) nodeUsage() (u usage) {
	for _, n := range c.nodes {
		u.addProcess(fmt.Sprint(n.PID()))
	}
	return u
}
