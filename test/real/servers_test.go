//go:build e2e

package real

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// fleet is three nodes, and every server on two machines. One client of each server prefers the first node, and one the second.
type fleet struct {
	t           testing.TB
	nodes       harness.Cluster // the second one has formed the cluster, and leads it
	deployments []*deployment
}

// A fault kills the process of each deployment's active machine, or a node.
type fault struct {
	name    string
	machine func(*machine)
	node    int
}

var (
	serverRestarted = fault{name: "server restarted", machine: func(m *machine) { m.server.Kill(); m.startServer() }}
	serverKilled    = fault{name: "server killed", machine: func(m *machine) { m.server.Kill() }}
	agentKilled     = fault{name: "agent killed", machine: func(m *machine) { m.agent.Kill() }}
	followerKilled  = fault{name: "follower killed", node: 0}
	leaderKilled    = fault{name: "leader killed", node: 1}
)

// Rule 17.7: The clients of the [tested servers](docs/build/agent.md#tested-servers) work again after a crash of the server,
// the agent or a node.
//
// Each room moves to the other machine and back. Then the node fails that has one of its clients and one of its agents.
func TestServersRecoverInACluster(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	f.inject(agentKilled)
	f.repair()
	f.inject(serverKilled)
	f.inject(leaderKilled)
}

// BenchmarkRecovery prints the time from each fault until two clients exchange edits again, and how much of it was their own
// backoff. The target for the rest is 3 s. Each fault starts a new cluster, so use a small count, such as -benchtime 3x.
func BenchmarkRecovery(b *testing.B) {
	faults := []fault{serverRestarted, serverKilled, agentKilled, followerKilled, leaderKilled}
	results := map[[2]string][]recovery{}
	for b.Loop() {
		for _, fault := range faults {
			f := startFleet(b)
			time.Sleep(time.Second) // the agent resets its backoff only after a connection has lasted
			for _, r := range f.inject(fault) {
				key := [2]string{fault.name, r.library}
				results[key] = append(results[key], r)
			}
			f.stop()
		}
	}
	b.ReportMetric(0, "ns/op")
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nfault\tserver\tmean recovery\tmean backoff\tmean rest\tlongest rest")
	for _, fault := range faults {
		for _, library := range slices.Sorted(maps.Keys(serverCommands)) {
			var total, backoff, longest float64
			for _, r := range results[[2]string{fault.name, library}] {
				total += r.total.Seconds() / float64(b.N)
				backoff += r.backoff.Seconds() / float64(b.N)
				longest = max(longest, (r.total - r.backoff).Seconds())
			}
			fmt.Fprintf(w, "%s\t%s\t%.2f s\t%.2f s\t%.2f s\t%.2f s\n", fault.name, library, total, backoff, total-backoff, longest)
		}
	}
	harness.Check(b, w.Flush())
}

// startFleet follows the table in docs/build/agent.md, and returns when the clients of each server have met.
func startFleet(t testing.TB) *fleet {
	t.Helper()
	needPackages(t)
	nodes := harness.NewCluster(t, 3, harness.NewServe).Start()
	f := &fleet{t: t, nodes: harness.Cluster{nodes[1], nodes[0], nodes[2]}}
	for _, library := range slices.Sorted(maps.Keys(serverCommands)) {
		d := &deployment{t: t, library: library, app: harness.NewApp(library)}
		_, err := nodes[0].AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: d.app.Secret})
		harness.Check(t, err)
		for _, node := range f.nodes[:2] {
			d.addMachine(node, documentedCommand(t, "agent.md", library, "agent"))
		}
		f.deployments = append(f.deployments, d)
	}
	f.repair()
	for _, d := range f.deployments {
		f.startClients(d)
		d.startEdit()
	}
	for _, d := range f.deployments {
		d.waitEdit(harness.Timeout, "the start")
		f.waitClientsOnTwoNodes(d)
	}
	return f
}

// startClients gives each client a host name of its own, because the order of a name's addresses decides the client's node.
func (f *fleet) startClients(d *deployment) {
	route := documentedCommand(f.t, "agent.md", d.library, "apps")
	var urls, env []string
	hosts := map[string][]string{}
	for i, user := range []string{"ann", "bob"} {
		host := strings.ToLower(user + "." + d.library + ".test")
		hosts[host] = []string{f.nodes[i].IP, f.nodes[2].IP, f.nodes[1-i].IP}
		if route == nil {
			urls = append(urls, "ws://"+host+":8080/room")
			continue
		}
		urls = append(urls, "ws://"+host+":8080")
		args := slices.Concat(route, []string{"--admin", f.nodes[i].Admin})
		args[slices.Index(args, "APP")], args[slices.Index(args, "HOST")] = d.app.ID, host
		_, err := f.nodes[i].CLI(args...)
		harness.Check(f.t, err)
	}
	if !slices.Contains(route, "--login") {
		env = []string{d.tokenEnv()}
	}
	d.startClients(urls, hosts, env...)
}

func (f *fleet) waitClientsOnTwoNodes(d *deployment) {
	f.t.Helper()
	harness.WaitFor(f.t, "a client of "+d.library+" on each of two nodes", func() bool {
		list, _ := f.nodes[2].AdminAPI().Sessions(f.t.Context(), admin.Filter{App: d.app.ID, Room: "doc"})
		return f.nodes[:2].All(func(n *harness.Node) bool {
			return slices.ContainsFunc(list.Sessions, func(s admin.Session) bool { return s.NodeID == n.Name })
		})
	})
}

// recovery is the time from a fault until the clients of a library worked again, and their own share of it.
type recovery struct {
	library        string
	total, backoff time.Duration
}

// repair starts all processes that were killed, and waits until they are ready.
func (f *fleet) repair() {
	f.t.Helper()
	for _, n := range f.nodes {
		if !n.Running() {
			n.Start()
		}
	}
	f.nodes.WaitHealthy()
	for _, d := range f.deployments {
		d.repair()
	}
}

// inject causes a fault, and waits until all clients work again.
func (f *fleet) inject(fault fault) (recoveries []recovery) {
	f.t.Helper()
	var active []*machine
	for _, d := range f.deployments {
		active = append(active, d.active(f.nodes[2]))
	}
	start := time.Now()
	if fault.machine == nil {
		f.nodes[fault.node].Kill()
	}
	for i, d := range f.deployments {
		if fault.machine != nil {
			fault.machine(active[i])
		}
		d.startEdit()
	}
	for _, d := range f.deployments {
		at, backoff := d.waitEdit(recoveryTimeout, fault.name)
		recoveries = append(recoveries, recovery{d.library, at.Sub(start), backoff})
	}
	return recoveries
}

// stop ends all processes before the benchmark does.
func (f *fleet) stop() {
	for _, d := range f.deployments {
		d.clients.Kill()
		for _, m := range d.machines {
			m.agent.Kill()
			m.server.Kill()
		}
	}
	for _, n := range f.nodes {
		n.Kill()
	}
}

// documentedCommand returns the arguments of the command with the given verb in a server's row of a page in docs/build, or nil.
func documentedCommand(t testing.TB, file, library, verb string) []string {
	t.Helper()
	page, err := os.ReadFile("../../docs/build/" + file)
	harness.Check(t, err)
	row := regexp.MustCompile(`(?m)^\| (Python's )?` + regexp.QuoteMeta(library) + ` .*$`).Find(page)
	if row == nil {
		t.Fatalf("%s has no row for %s", file, library)
	}
	command := regexp.MustCompile("`trunkline (" + verb + " .*?)`").FindSubmatch(row)
	if command == nil {
		return nil
	}
	return strings.Fields(strings.ReplaceAll(string(command[1]), "'", ""))
}

// At /agent/, a server's clients also work through a proxy, and some of them stay connected while it restarts.
//
// Proves rule 17.7.
func TestServersRecoverAtTheAgentPath(t *testing.T) {
	t.Parallel()
	needPackages(t)
	node := harness.NewServe(t, behindProxy...).Start()
	var proxies []proxy
	for _, name := range proxyNames {
		proxies = append(proxies, startProxy(t, name, node.Client))
	}
	const socketIO = "/socket.io/?EIO=4&transport=websocket"
	for i, c := range []struct{ library, path, onRestart string }{
		{"y-websocket", "/{room}", "keep"},
		{"y-websocket", "/{room}", "reconnect"},
		{"Hocuspocus", "/{room}", "reconnect"},
		{"Socket.IO", socketIO, "keep"},
		{"Socket.IO", socketIO, "reconnect"},
		{"graphql-ws", "/graphql", "reconnect"}, // offers a subprotocol
	} {
		i %= len(proxies)
		t.Run(c.library+" "+c.onRestart+" "+proxyNames[i], func(t *testing.T) {
			t.Parallel()
			d := &deployment{t: t, library: c.library, app: harness.NewApp(c.library)}
			d.addMachine(node, []string{"agent", "--on-restart", c.onRestart, "ws://localhost:3000" + c.path})
			d.repair()
			url := proxies[i].WebSocketURL() + "/agent"
			d.startClients([]string{url, url}, map[string][]string{}, d.tokenEnv(), "NODE_EXTRA_CA_CERTS="+proxies[i].CAFile)
			d.startEdit()
			d.waitEdit(harness.Timeout, "the start")
			d.machines[0].server.Kill()
			d.repair()
			d.startEdit()
			d.waitEdit(recoveryTimeout, "the server's restart")
		})
	}
}
