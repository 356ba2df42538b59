package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
)

const (
	loginsPerSecond  = 50
	createsPerSecond = 20
)

// clusterCommand measures how the cost of a cluster grows with its size. For each size, it reports the CPU time, traffic and memory of idle
// nodes, the cost of one login and one new room, and the number of elections.
type clusterCommand struct {
	Binary   string        `type:"existingfile" placeholder:"FILE" help:"Trunkline binary to measure. Default: 'trunkline' in the same directory as this program."`
	Nodes    []int         `default:"3,15,30" help:"Cluster sizes, each from 2 to 250."`
	Duration time.Duration `default:"8s" help:"Duration of each idle measurement, at least 1s. The other phases scale with it."`
	Steady   time.Duration `default:"10m" help:"Time for which the largest cluster creates 20 rooms per second while its elections are counted, or 0s to skip that."`
	Profile  string        `type:"existingdir" placeholder:"DIR" help:"Existing directory for the idle nodes' CPU profiles. If omitted, profiling is disabled."`
	JSON     bool          `help:"Whether to print JSON instead of text."`
}

func (c *clusterCommand) Validate() error {
	switch {
	case len(c.Nodes) == 0 || slices.Min(c.Nodes) < 2 || slices.Max(c.Nodes) > maxClusterNodes:
		return fmt.Errorf("invalid --nodes %v: each size must be from 2 to %d", c.Nodes, maxClusterNodes)
	case c.Duration < time.Second:
		return fmt.Errorf("invalid --duration %v: must be at least 1s", c.Duration)
	case c.Steady < 0:
		return fmt.Errorf("invalid --steady %v: must not be negative", c.Steady)
	}
	return nil
}

// clusterResult holds the named figures of one cluster size, in the order of the report, and the load that other programs caused meanwhile.
type clusterResult struct {
	Nodes     int      `json:"nodes"`
	Figures   []figure `json:"figures"`
	OtherLoad float64  `json:"other_load"`
}

type figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
}

func (r *clusterResult) add(name string, value float64) {
	r.Figures = append(r.Figures, figure{name, value})
	fmt.Fprintf(os.Stderr, "%d nodes: %s: %s\n", r.Nodes, name, formatFigure(value))
}

func (c *clusterCommand) Run(ctx context.Context, out io.Writer) error {
	if err := enterNetworkNamespace(ctx, true); err != nil {
		return err
	}

	var results []*clusterResult
	for _, size := range slices.Compact(slices.Sorted(slices.Values(c.Nodes))) {
		r := &clusterResult{Nodes: size}
		if err := c.measure(ctx, r); err != nil {
			return fmt.Errorf("measure %d nodes: %w", size, err)
		}
		results = append(results, r)
	}

	if c.JSON {
		return json.NewEncoder(out).Encode(results)
	}
	return writeClusterTable(out, results)
}

func (c *clusterCommand) measure(ctx context.Context, r *clusterResult) error {
	e, err := newEnvironment(fmt.Sprintf("%d nodes", r.Nodes))
	if err != nil {
		return err
	}
	defer e.close()
	defer e.group.Kill() // nodes that stop together would each wait for the others

	otherLoad := trackOtherLoad()
	defer func() { r.OtherLoad = otherLoad() }()

	nodes := new(servedCluster)
	if err := nodes.start(ctx, e, binaryPath(c.Binary), r.Nodes, regionalFlags); err != nil {
		return err
	}
	if err := nodes.findLeader(ctx); err != nil {
		return err
	}

	m := &clusterMeasurement{servedCluster: nodes, result: r, duration: c.Duration}
	if err := m.measureEmpty(ctx); err != nil {
		return err
	}

	stop, err := nodes.attachBackends(ctx)
	defer stop()
	if err != nil {
		return err
	}

	if c.Profile != "" {
		s := &server{name: e.name}
		for _, n := range nodes.nodes {
			s.adminURLs = append(s.adminURLs, "http://"+n.Admin)
		}
		if err := s.writeProfiles(ctx, c.Profile, c.Duration); err != nil {
			return err
		}
	}

	if err := m.measureRequests(ctx); err != nil || c.Steady == 0 || r.Nodes < slices.Max(c.Nodes) {
		return err
	}
	return m.measureSteady(ctx, c.Steady)
}

// clusterMeasurement runs the phases of the benchmark on one cluster.
type clusterMeasurement struct {
	*servedCluster
	result   *clusterResult
	duration time.Duration
	token    string
}

// idle sleeps for settle, and then returns the CPU time and traffic that the cluster uses during m.duration without requests.
func (m *clusterMeasurement) idle(ctx context.Context, settle time.Duration) (counters, error) {
	if !chans.Sleep(ctx, settle) {
		return counters{}, context.Cause(ctx)
	}
	return m.during(ctx, func() error { chans.Sleep(ctx, m.duration); return context.Cause(ctx) })
}

func (m *clusterMeasurement) measureEmpty(ctx context.Context) error {
	idle, err := m.idle(ctx, m.duration*5/2) // the connections that were opened during startup close after 15 s
	if err != nil {
		return err
	}
	m.result.add("idle CPU of a follower, ms/s", 1e3*idle.followerCPU/idle.seconds)
	m.result.add("idle CPU of the leader, ms/s", 1e3*idle.leaderCPU/idle.seconds)
	m.result.add("idle traffic of the cluster, kB/s", idle.clusterBytes/1e3/idle.seconds)
	m.result.add("memory of an idle follower, MiB", idle.followerMemory/(1<<20))
	return nil
}

// measureRequests reports the CPU time of an idle follower with a backend, and then the traffic and CPU time that one login and one new
// room add to that idle cost. It also reports the elections during these measurements.
func (m *clusterMeasurement) measureRequests(ctx context.Context) (err error) {
	idle, err := m.idle(ctx, m.duration/8)
	if err != nil {
		return err
	}
	m.result.add("idle CPU of a follower with a backend, ms/s", 1e3*idle.followerCPU/idle.seconds)

	// Log in once at every node before measuring. A node's first login opens its connections to all other nodes, which a busy cluster
	// already has.
	for i := range m.nodes {
		m.token, err = m.logIn(ctx, i)
		if err != nil {
			return fmt.Errorf("log in: %w", err)
		}
	}
	if !chans.Sleep(ctx, m.duration/4) {
		return context.Cause(ctx)
	}

	login, err := m.costOfOne(ctx, idle, loginsPerSecond, func(ctx context.Context, i int) error {
		_, err := m.logIn(ctx, i)
		return err
	})
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	m.result.add("traffic of the cluster for one login, kB", login.clusterBytes/1e3)
	m.result.add("CPU of a follower for one login, ms", login.followerCPU*1e3)

	room, err := m.costOfOne(ctx, idle, createsPerSecond, m.create)
	if err != nil {
		return fmt.Errorf("create a room: %w", err)
	}
	m.result.add("traffic of the leader for one new room, kB", room.leaderBytes/1e3)
	m.result.add("CPU of the leader for one new room, ms", room.leaderCPU*1e3)
	return m.addElections(ctx, "elections during these measurements")
}

func (m *clusterMeasurement) logIn(ctx context.Context, i int) (token string, err error) {
	return m.api(i).Login(ctx, "nickname", sdk.Credentials{Nickname: fmt.Sprintf("player-%d", i)})
}

func (m *clusterMeasurement) create(ctx context.Context, i int) error {
	_, err := m.api(i).Create(ctx, m.token, nil)
	return err
}

// costOfOne sends requests at the given rate for half of m.duration, and returns the mean CPU time and traffic of one, above the idle cost.
// It measures for another quarter of m.duration after the last response, to include the requests' replication.
func (m *clusterMeasurement) costOfOne(ctx context.Context, idle counters, perSecond int, request func(context.Context, int) error) (counters, error) {
	count := int(m.duration.Seconds() / 2 * float64(perSecond))
	total, err := m.during(ctx, func() error {
		if err := sendAtRate(ctx, count, perSecond, request); err != nil {
			return err
		}
		chans.Sleep(ctx, m.duration/4)
		return context.Cause(ctx)
	})
	return total.above(idle).dividedBy(float64(count)), err
}

func (m *clusterMeasurement) measureSteady(ctx context.Context, d time.Duration) error {
	if err := sendAtRate(ctx, int(d.Seconds()*createsPerSecond), createsPerSecond, m.create); err != nil {
		return fmt.Errorf("create a room: %w", err)
	}
	return m.addElections(ctx, fmt.Sprintf("elections in %v with %d creates/s", d, createsPerSecond))
}

// addElections looks up the leader again, and adds as a figure the number of Raft terms since the previous lookup.
func (m *clusterMeasurement) addElections(ctx context.Context, name string) error {
	before := m.term
	if err := m.findLeader(ctx); err != nil {
		return err
	}
	m.result.add(name, m.term-before)
	return nil
}

// sendAtRate starts count requests at perSecond, each on schedule however long the earlier ones take, and waits for them. It stops at the
// first error and returns it.
func sendAtRate(ctx context.Context, count, perSecond int, request func(context.Context, int) error) error {
	group, groupCtx := errgroup.WithContext(ctx)
	start := time.Now()
	interval := time.Second / time.Duration(perSecond)
	for i := 0; i < count && chans.Sleep(groupCtx, time.Until(start.Add(time.Duration(i)*interval))); i++ {
		group.Go(func() error { return request(groupCtx, i) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

func formatFigure(v float64) string {
	if v == float64(int(v)) {
		return fmt.Sprint(int(v))
	}
	return formatNumber(v)
}

// writeClusterTable writes a Markdown table with a column for each cluster size and a row for each figure, and warns if other programs
// loaded the machine. It takes the rows from the last result, which has all figures.
func writeClusterTable(out io.Writer, results []*clusterResult) error {
	w := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	fmt.Fprintf(w, "\n%s/%s, %d CPUs\n\n", runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
	writeLine(w, "nodes, in five regions", results, func(r *clusterResult) string { return fmt.Sprint(r.Nodes) })
	writeLine(w, "---", results, func(*clusterResult) string { return "---" })
	for i, f := range results[len(results)-1].Figures {
		writeLine(w, f.Name, results, func(r *clusterResult) string {
			if i >= len(r.Figures) {
				return ""
			}
			return formatFigure(r.Figures[i].Value)
		})
	}
	warnOfOtherLoad(w, results, func(r *clusterResult) float64 { return r.OtherLoad })
	return w.Flush()
}
