package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
)

const (
	// crowdFill is the share of a process's file descriptors that the benchmark plans to use for clients.
	crowdFill = 0.85
	// sampledRooms is the maximum number of rooms in which one of the clients is an sdk.Client. These clients measure how long a room pauses
	// after a fault, because they have their own process, which is never busy with thousands of reconnects.
	sampledRooms = 2000
)

// crowdCommand keeps a large number of clients playing while it kills a backend, and then a node. It reports round trips, pauses, and the
// use of CPU and memory. It fails if a message is lost or repeated, or if a disconnect, an election or the loss of a lease is unexpected.
//
// The backends tally the numbers of each user's messages, and every client gets its tally again after the last fault.
type crowdCommand struct {
	Binary   string        `type:"existingfile" placeholder:"FILE" help:"Trunkline binary to measure. Default: 'trunkline' in the same directory as this program."`
	Conns    positiveInt   `default:"100000" help:"Number of clients. Each is its own user, and ten share a room."`
	Nodes    int           `help:"Number of nodes, at least 3. Default: as many as the limit of open files requires after one has died."`
	Interval time.Duration `default:"10s" help:"Time between two messages of a client, at least 500ms. Each phase lasts one interval."`
	Leader   bool          `help:"Whether the killed node is the leader, whose backends can attach elsewhere only after an election."`
	TLS      bool          `help:"Whether clients use TLS. Each keeps its ticket for the next connection, as a browser does."`
	Profile  string        `type:"existingdir" placeholder:"DIR" help:"Existing directory for the nodes' CPU profiles before the faults. If omitted, profiling is disabled."`
	JSON     bool          `help:"Whether to print JSON instead of text."`
}

func (c *crowdCommand) Validate() error {
	switch {
	case c.Nodes != 0 && (c.Nodes < 3 || c.Nodes > maxClusterNodes):
		return fmt.Errorf("invalid --nodes %d: must be from 3 to %d", c.Nodes, maxClusterNodes)
	case c.Interval < 10*paceTick:
		return fmt.Errorf("invalid --interval %v: must be at least %v", c.Interval, 10*paceTick)
	}
	return nil
}

type crowdResult struct {
	Figures   []figure `json:"figures"`
	OtherLoad float64  `json:"other_load"`

	failures []error
}

func (r *crowdResult) add(name string, value float64) {
	r.Figures = append(r.Figures, figure{name, value})
	fmt.Fprintf(os.Stderr, "%s: %s\n", name, formatFigure(value))
}

func (r *crowdResult) addTimes(name string, times []time.Duration) {
	if len(times) == 0 {
		return
	}
	r.add(name+", p50 ms", quantileMillis(times, 0.5))
	r.add(name+", p99 ms", quantileMillis(times, 0.99))
	r.add(name+", maximum ms", quantileMillis(times, 1))
}

// expectNone adds n to the report as a figure, and records a failure of the benchmark if n is above zero.
func (r *crowdResult) expectNone(name string, n int) {
	r.add(name, float64(n))
	if n > 0 {
		r.failures = append(r.failures, fmt.Errorf("%s: %d", name, n))
	}
}

func (r *crowdResult) addDisconnects(name string, report crowdReport) {
	total := 0
	for reason, n := range report.Disconnects {
		total += n
		fmt.Fprintf(os.Stderr, "%d disconnected: %s\n", n, reason)
	}
	r.expectNone(name, total)
}

func (c *crowdCommand) Run(ctx context.Context, out io.Writer) error {
	r := new(crowdResult)
	err := c.measure(ctx, r)
	if len(r.Figures) == 0 {
		return err
	}

	r.failures = append(r.failures, err) // still print the figures so far, which help to explain an error
	if c.JSON {
		return errors.Join(append(r.failures, writeJSON(out, r))...)
	}

	w := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	fmt.Fprintf(w, "\n%s/%s, %d CPUs; TLS: %v; nodes with --limit-conns-per-app=0\n\n", runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), c.TLS)
	fmt.Fprintf(w, "| clients\t| %d\t|\n| ---\t| ---\t|\n", c.Conns)
	for _, f := range r.Figures {
		fmt.Fprintf(w, "| %s\t| %s\t|\n", f.Name, formatFigure(f.Value))
	}
	warnOfOtherLoad(w, []float64{r.OtherLoad}, func(load float64) float64 { return load })
	return errors.Join(append(r.failures, w.Flush())...)
}

func (c *crowdCommand) measure(ctx context.Context, r *crowdResult) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	e, err := newEnvironment("crowd")
	if err != nil {
		return err
	}
	defer e.close()
	defer e.group.Kill() // nodes that stop together would each wait for the others

	m := &crowdMeasurement{crowdCommand: c, crowdCluster: crowdCluster{env: e}, result: r}
	defer m.printWarnings()
	if err := m.setUp(ctx); err != nil {
		return fmt.Errorf("set up: %w", errors.Join(err, checkRunning(m.nodes)))
	}

	before, err := m.health(ctx)
	if err != nil {
		return err
	}
	phaseErr := m.runPhases(ctx)
	after, err := m.health(ctx)
	if err == nil {
		r.addHealth(before, after, m.Leader && m.killed != nil)
	}
	return errors.Join(phaseErr, err)
}

// crowdMeasurement runs the phases of the benchmark.
type crowdMeasurement struct {
	*crowdCommand
	crowdCluster
	result *crowdResult
	empty  usage           // of the nodes before the first room
	killed *subprocess.Dev // nil before killNode
}

func (m *crowdMeasurement) runPhases(ctx context.Context) error {
	for _, phase := range []func(context.Context) error{m.play, m.killBackend, m.killNode, m.countMessages} {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *crowdMeasurement) setUp(ctx context.Context) error {
	limits, _ := os.ReadFile("/proc/self/limits")
	files := numberAfter(limits, "\nMax open files")
	if files == 0 {
		return errors.New("cannot read the limit of open files; this benchmark needs Linux")
	}

	needed := int(math.Ceil(float64(m.Conns) / (crowdFill * files)))
	if m.Nodes == 0 {
		m.Nodes = max(needed+1, 3)
	}

	if err := m.startWithApp(ctx, binaryPath(m.Binary), m.Nodes, m.TLS); err != nil {
		return err
	}
	if err := m.startBackends(ctx, int(m.Conns)); err != nil {
		return err
	}
	m.result.add("nodes", float64(m.Nodes))
	m.empty = m.nodeUsage()

	start := time.Now()
	rooms, err := m.createRooms(ctx, (int(m.Conns)+crowdPerRoom-1)/crowdPerRoom)
	if err != nil {
		return err
	}
	m.result.add("set-up: create the rooms, s", time.Since(start).Seconds())

	start = time.Now()
	report, err := m.connectClients(ctx, needed, int(m.Conns), rooms)
	if err != nil {
		return err
	}
	m.result.add("set-up: connect the clients, s", time.Since(start).Seconds())
	m.result.add("set-up: CPU of all nodes per client, µs", (m.nodeUsage().cpuSeconds-m.empty.cpuSeconds)*1e6/float64(m.Conns))
	m.result.addDisconnects("set-up: clients disconnected", report)
	return nil
}

// play makes all clients start sending messages, and lets them play without a fault for 1.1 times --interval. It then reports their round
// trips and disconnects, and the CPU and memory in use. It writes the nodes' CPU profiles if --profile is set. The clients keep sending.
func (m *crowdMeasurement) play(ctx context.Context) error {
	otherLoad := trackOtherLoad()
	start := time.Now()
	before := m.nodeUsage()
	load := trackLoad(busySeconds)
	var ownBefore, ownAfter usage
	ownBefore.addProcess("self")

	if _, err := m.order(crowdOrder{Pace: m.Interval}); err != nil {
		return err
	}
	if m.Profile != "" {
		if err := m.server().writeProfiles(ctx, m.Profile, m.Interval); err != nil {
			return err
		}
	}
	report, err := m.playUntil(ctx, start.Add(m.Interval*11/10)) // by then each client has had a reply from its backend
	if err != nil {
		return err
	}

	after := m.nodeUsage()
	seconds := time.Since(start).Seconds()
	ownAfter.addProcess("self")
	m.result.OtherLoad = otherLoad()

	m.result.add("play: share of all processors in use, %", 100*load())
	m.result.addTimes("play: round trip", report.RoundTrips)
	m.result.add("play: CPU of all nodes, ms/s", (after.cpuSeconds-before.cpuSeconds)*1e3/seconds)
	m.result.add("play: CPU with clients and backends, ms/s", (ownAfter.cpuSeconds-ownBefore.cpuSeconds)*1e3/seconds)
	m.result.add("play: memory of all nodes, MiB", after.memoryBytes/(1<<20))
	m.result.add("play: memory above empty nodes, KiB per client", (after.memoryBytes-m.empty.memoryBytes)/1024/float64(m.Conns))
	m.result.add("play: memory with clients and backends, MiB", ownAfter.memoryBytes/(1<<20))
	m.result.addDisconnects("play: clients disconnected", report)
	return nil
}

func (m *crowdMeasurement) playUntil(ctx context.Context, end time.Time) (crowdReport, error) {
	if !chans.Sleep(ctx, time.Until(end)) {
		return crowdReport{}, context.Cause(ctx)
	}
	return m.order(crowdOrder{})
}

// recoverFrom tells the client processes about a fault, waits until the affected clients have a reply, and lets all play for one more
// interval. It returns the combined report of both periods.
func (m *crowdMeasurement) recoverFrom(ctx context.Context, name string, fault crowdFault) (crowdReport, error) {
	before := m.nodeUsage()
	report, err := m.order(crowdOrder{Fault: &fault})
	m.result.add(name+": CPU of all nodes until the last reply, s", m.nodeUsage().cpuSeconds-before.cpuSeconds)
	if err != nil {
		return report, err
	}
	later, err := m.playUntil(ctx, time.Now().Add(m.Interval))
	report.add(later)
	return report, err
}

// killBackend kills the second backend, waits for the clients to recover, and reports the pauses of its sampled rooms and any disconnects.
// That backend is attached to a follower, so that the leader keeps its tunnels.
func (m *crowdMeasurement) killBackend(ctx context.Context) error {
	const victim = 1
	report, err := m.recoverFrom(ctx, "backend killed", crowdFault{At: kill(m.backends[victim]), Backends: []uint32{victim}})
	if err != nil {
		m.result.addDisconnects("backend killed: clients disconnected", report)
		return fmt.Errorf("kill a backend: %w", err)
	}
	m.result.add("backend killed: its sampled rooms", float64(len(report.Pauses)))
	m.result.addTimes("backend killed: their pause", report.Pauses)
	m.result.addDisconnects("backend killed: clients disconnected", report)
	return nil
}

// killNode kills the leader or a follower, as the flag --leader says. It reports how long that node's clients wait for a reply, how long
// the rooms of its backends pause, and any disconnects of other clients. The follower is never the second node, which has lost a backend
// in killBackend.
func (m *crowdMeasurement) killNode(ctx context.Context) error {
	if err := m.findLeader(ctx); err != nil {
		return err
	}

	victim := m.leader
	if !m.Leader {
		others := slices.DeleteFunc([]*subprocess.Dev{m.nodes[2], m.nodes[0]}, func(n *subprocess.Dev) bool { return n == m.leader })
		victim = others[0]
	}
	m.killed = victim

	backends := m.backendsOf(victim)
	report, err := m.recoverFrom(ctx, "node killed", crowdFault{At: kill(victim.Process), Node: m.urlOf(victim), Backends: backends})
	if err != nil {
		m.result.addDisconnects("node killed: other clients disconnected", report)
		return fmt.Errorf("kill a node: %w", err)
	}

	m.result.add("node killed: its clients", float64(len(report.Returns)))
	m.result.addTimes("node killed: until they have a reply", report.Returns)
	m.result.add("node killed: its tunnels", float64(len(backends)))
	m.result.add("node killed: sampled rooms of those backends", float64(len(report.Pauses)))
	m.result.addTimes("node killed: their pause", report.Pauses)
	m.result.addDisconnects("node killed: other clients disconnected", report)
	return nil
}

func (m *crowdMeasurement) countMessages(context.Context) error {
	report, err := m.order(crowdOrder{Stop: true})
	if err != nil {
		return err
	}
	m.result.addDisconnects("end: clients disconnected", report)
	m.result.add("messages sent", float64(report.Sent))
	m.result.expectNone("messages missing in their room", report.Lost)
	m.result.expectNone("messages twice on one backend", report.Repeated)
	m.result.add("messages handled again by another backend", float64(report.Retried))
	return nil
}
