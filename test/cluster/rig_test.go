//go:build e2e

package cluster

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// rig runs one entry of the table of scenarios. It has three storedBackends and one process of steadyClients, each on its own
// host. A small workload of another app provides the history of the control plane.
type rig struct {
	*scenario
	spec    faultScenario
	layout  layout
	control *workload
	app     harness.App
	dir     string // the store
	rooms   []string
	size    int // number of clients

	certFile string  // the nodes' certificate; empty without TLS
	released release // the last release, if addLastRelease has added it

	backends map[string]backendProcess
	clients  *harness.Process
	scripts  *harness.Process // more clients, if javaScript is set
	idle     resources
	limits   map[string]time.Duration

	tallies       *tallies // if the scenario has them
	links         string   // the directory of each backend's own link to the store
	crashingRooms int
	afterRepairs  []func() // waits that can end only when the run's other faults are over

	run       int // counts from 0
	began     time.Time
	before    map[string]clientSummary // the clients when the run began
	hadEffect bool
	elections []time.Duration // of all runs, in fake time

	mu          sync.Mutex
	checker     *checker
	history     *bufio.Writer
	hasFindings bool
}

type backendProcess struct {
	*harness.Process
	role *storedBackend
}

var backendNames = []string{"b1", "b2", "b3"}

func runScenario(w *scenario, spec faultScenario, where layout) {
	t := w.t
	testenv.CountsMessages(t)
	r := &rig{
		scenario: w, spec: spec, layout: where, app: harness.NewApp("stored"),
		backends: map[string]backendProcess{}, checker: newChecker(), size: setting(t, "TRUNKLINE_CLIENTS", 12, strconv.Atoi),
	}
	r.checker.lossless, r.checker.cloned, r.checker.mayAsk = !spec.mayGap, spec.cloned, spec.mayAsk
	r.limits = map[string]time.Duration{groupNames[bystander]: bystanderLimit, groupNames[inRoom]: spec.limit, groupNames[atVictim]: spec.limit}
	defer r.reportProblems() // before the cleanup, which disconnects the clients
	r.start()
	runs := setting(t, "TRUNKLINE_RUNS", scale(t, cmp.Or(spec.shortRuns, 1), cmp.Or(spec.runs, 1)), strconv.Atoi)
	var until time.Time
	if spec.timed && !harness.InFakeTime(r.t) {
		until = time.Now().Add(setting(t, "TRUNKLINE_SOAK_TIME", 0, time.ParseDuration))
	} else if spec.once {
		runs = 1
	}
	for ; (r.run < runs || time.Now().Before(until)) && !t.Failed(); r.run++ {
		r.runOnce()
	}
	r.finish()
}

// setting returns the value of an environment variable, or fallback if it is empty.
func setting[T any](t *testing.T, name string, fallback T, parse func(string) (T, error)) T {
	if os.Getenv(name) == "" {
		return fallback
	}
	value, err := parse(os.Getenv(name))
	if err != nil {
		t.Fatalf("invalid %s: %v", name, err)
	}
	return value
}

func (r *rig) start() {
	t := r.t
	r.openHistory()
	r.dir = harness.MemoryDir(t) // so that the backends' commits do not delay the disks of the nodes
	if r.layout.distant {
		r.spreadOut()
	}
	if r.spec.prepare != nil {
		r.spec.prepare(r)
	}
	r.nodes.AddFlags("--pprof", "--drain", "10s")
	if r.spec.keepsEpochs {
		r.nodes.AddFlags("--grace", r.grace())
	}
	r.nodes.Start()
	r.waitHealthy()
	r.idle = r.resources(r.nodes)
	for _, name := range backendNames {
		r.startBackend(name)
	}
	r.nodes.WaitAll("all backends to register", func(n *harness.Node) bool { return len(n.Backends(r.app)) == len(backendNames) })
	for token := r.app.IssueToken(t, r.nodes[0], "creator"); len(r.rooms) < max(6, r.size/4); {
		harness.Retry(t, harness.Timeout, func() error {
			room, err := r.nextCreator().API(r.app).Create(t.Context(), token, nil)
			if err == nil {
				r.rooms = append(r.rooms, room)
			}
			return err
		})
	}
	r.startClients()
	if r.tallies != nil {
		r.tallies.start()
		r.tallies.waitResting()
	}
	for _, n := range r.nodes {
		r.watchLeases(n)
	}
	r.waitRecovered()
	r.record(event{Op: "prepared"})
}

// grace returns the grace period for a scenario in which no room may move. CI may be too busy for a backend to reconnect within
// the default, and another region is too far.
func (r *rig) grace() string {
	if r.layout.distant {
		return "5s"
	}
	return scale(r.t, "5s", "1s")
}

// nextCreator returns the node that creates the next room. A room starts in that node's region, so distant nodes take turns.
func (r *rig) nextCreator() *harness.Node {
	if r.layout.distant {
		return r.nodes[len(r.rooms)%len(r.nodes)]
	}
	return r.nodes[0]
}

func (r *rig) startClients() {
	g := &steadyClients{App: r.app.ID, Secret: r.app.Secret, Clients: r.size, Rooms: r.rooms, OneAddress: r.spec.oneAddress, CertFile: r.certFile}
	g.Seed = r.seed
	g.Pace = max(scale[time.Duration](r.t, 200, 100)*time.Millisecond, time.Duration(r.size)*time.Second/400) // at most 400 messages per second in all
	for _, n := range r.nodesFor(r.spec.clientsAtFollowers) {
		g.Hosts = append(g.Hosts, n.IP)
	}
	r.clients = r.startRole("clients", g)
	if r.hasScripts() {
		r.scripts, r.size = startScript(r.t, r.net.Host("clients"), r.script(), "clients", g, r.record), r.size+len(r.rooms)
	}
	r.control = r.startWorkload(workloadConfig{
		backends: 1, players: 3, hosts: harness.Cluster{{Host: r.net.Host("clients")}},
		sendInterval: 250 * time.Millisecond, fewRequests: true, roomsMayMove: true,
	})
}

// nodesFor returns all nodes, or all but the first leader.
func (r *rig) nodesFor(followers bool) harness.Cluster {
	if followers {
		return r.nodes[1:]
	}
	return r.nodes
}

func (r *rig) openHistory() {
	path := harness.LogPath(r.t, "messages.jsonl")
	file, err := os.Create(path)
	harness.Check(r.t, err)
	r.history = bufio.NewWriter(file)
	r.t.Cleanup(func() { // runs after the processes have ended
		r.history.Flush()
		file.Close()
		if r.t.Failed() || r.hasFindings {
			r.t.Logf("the history is in %s, if TRUNKLINE_LOGS is set", path)
		} else {
			os.Remove(path)
		}
	})
}

func (r *rig) record(e event) {
	e.At = cmp.Or(e.At, time.Now().UnixNano())
	if _, rest, ok := strings.Cut(e.Addr, "10.77."); ok { // the last byte of a node's address is its number
		e.Node = "n" + rest[strings.Index(rest, ".")+1:strings.Index(rest, ":")]
	}
	if r.tallies != nil {
		r.tallies.record(e)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = json.NewEncoder(r.history).Encode(e)
	r.checker.record(e)
}

// query calls f with the checker locked.
func query[T any](r *rig, f func(*checker) T) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return f(r.checker)
}

func (r *rig) count(op string) int { return query(r, func(k *checker) int { return k.counts[op] }) }

func (r *rig) clientSummaries() map[string]clientSummary {
	return query(r, func(k *checker) map[string]clientSummary {
		all := map[string]clientSummary{}
		for user, c := range k.clients {
			all[user] = *c
		}
		return all
	})
}

func (r *rig) reportProblems() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, problem := range r.checker.problems[:min(len(r.checker.problems), 20)] {
		r.t.Error(problem)
	}
	r.checker.problems = nil
	if findings := r.checker.takeFindings(r.spec.knownFinding); findings != "" {
		r.hasFindings = true
		r.t.Logf("FINDING: with seed %d, %s", r.seed, findings) // test/runner repeats this entry in its summary
	}
}

func (r *rig) startBackend(name string) {
	addrs := r.nodesFor(r.spec.tunnelsAtFollowers).TunnelAddrs()
	first := slices.Index(backendNames, name) % len(addrs)
	b := &storedBackend{Name: name, Secret: r.app.Secret, Dir: r.dir, Addrs: slices.Concat(addrs[first:], addrs[:first])}
	if r.spec.oneAddress {
		b.Addrs = b.Addrs[:1]
	}
	if r.tallies != nil {
		b.Posts = true
		b.Dir, b.Version, b.ReleaseAfter = r.storePath(name), backendVersions[name], releaseAfter
	}
	if r.spec.ticking {
		b.realTime = realTimeBackends[name]
	}
	if r.hasScripts() && name == scriptBackend {
		r.backends[name] = backendProcess{startScript(r.t, r.net.Host(name), r.script(), "backend", b, r.record), b}
		return
	}
	if !harness.InFakeTime(r.t) {
		b.Identity = newIdentity()
	}
	r.backends[name] = backendProcess{r.startRole(name, b), b}
}

// hasScripts reports whether some roles run in JavaScript. In fake time, all are in Go.
func (r *rig) hasScripts() bool { return r.spec.javaScript && !harness.InFakeTime(r.t) }

// script returns the JavaScript roles. In a cluster of mixed releases, a scenario may choose those of the last release.
func (r *rig) script() string { return cmp.Or(r.released.script, rolesScript) }

// startRole runs a role on a host. In a cluster of mixed releases, b1 and the Go clients are those of the last release.
func (r *rig) startRole(host string, role harness.Role) *harness.Process {
	if r.released.roles != "" && host != "b3" {
		return harness.StartRoleOf(r.t, r.released.roles, r.net.Host(host), host, role, r.record)
	}
	return harness.StartRole(r.t, r.net.Host(host), host, role, r.record)
}

func (r *rig) runOnce() {
	time.Sleep(r.between(0, 500*time.Millisecond)) // vary the fault's position among heartbeats and renewals
	r.before, r.began, r.hadEffect = r.clientSummaries(), time.Now(), false
	r.reportProblems() // a late finding needs the previous run's timeline
	r.record(event{Op: "run", N: r.run})
	r.spec.run(r)
	r.waitRecovered()
	r.record(event{Op: "recovered"})
	if !r.hadEffect {
		r.t.Error("the scenario did not check that its fault had an effect")
	}
	if r.spec.keepsEpochs && r.mostMoves() > 0 {
		r.t.Errorf("a room has moved in run %d", r.run)
	}
	r.reportProblems()
}

// waitHealthy waits until all nodes are ready and live, and three are voters.
func (r *rig) waitHealthy() {
	r.t.Helper()
	for _, n := range r.nodes {
		n.WaitReady()
	}
	harness.WaitFor(r.t, "all nodes to be live", r.nodes.AllLive)
	r.nodes.WaitAll("three voters", func(n *harness.Node) bool {
		return len(slices.DeleteFunc(n.Peers().Peers, func(p admin.Peer) bool { return !p.Voter })) == min(3, len(r.nodes))
	})
}

func (r *rig) waitRecovered() {
	r.t.Helper()
	r.waitHealthy()
	harness.WaitFor(r.t, "all backends to attach", func() bool {
		r.restartCrashed()
		return query(r, func(k *checker) int { return len(k.owners) }) == len(backendNames)
	})
	began := time.Now()
	r.waitAnswersUpTo(atSilentNode)
	if time.Since(began) > time.Second { // a client has returned late, and its backlog belongs to this run too
		r.waitAnswersUpTo(atSilentNode)
	}
	if r.tallies != nil {
		r.tallies.waitProgress(time.Now(), r.restartCrashed) // a room's last crash can follow the wait for all backends
	}
}

// waitAnswers waits until each client has an answer to a new message, except for the clients of silent nodes.
func (r *rig) waitAnswers() {
	r.t.Helper()
	r.waitAnswersUpTo(atVictim)
}

func (r *rig) waitAnswersUpTo(last group) {
	r.t.Helper()
	since := time.Now().UnixNano()
	harness.Retry(r.t, harness.Timeout, func() error {
		return query(r, func(k *checker) error {
			for user, c := range k.clients {
				if c.group <= last && c.answeredSentAt < since {
					return fmt.Errorf("%s in room %s at node %q waits for answer %d in run %d", user, c.room, c.node, c.answered+1, r.run)
				}
			}
			if len(k.clients) < r.size {
				return fmt.Errorf("only %d clients have started", len(k.clients))
			}
			return nil
		})
	})
}

// finish stops the load and runs the checks that need the whole history.
func (r *rig) finish() {
	t := r.t
	r.control.verify()
	if r.tallies != nil {
		r.tallies.finish()
		r.tallies.waitPosts(r.dir)
	}
	r.clients.Signal(syscall.SIGUSR1)
	harness.Check(t, r.clients.Wait())
	if r.scripts != nil {
		r.scripts.Signal(syscall.SIGUSR2) // Node reserves SIGUSR1
		harness.Check(t, r.scripts.Wait())
	}
	for _, b := range r.backends {
		b.Kill() // a last commit could hide a message that was acknowledged too early
	}
	for _, p := range slices.Concat(r.control.backends, r.control.playerProcesses) {
		p.Kill()
	}
	r.checkHistory()
	r.checkElections()
	r.checkTicks()
	if r.tallies != nil {
		r.tallies.checkStore(r.dir)
		r.tallies.checkLedgers(r.dir)
		t.Logf("%d rooms have crashed %d backends", r.crashingRooms, r.count("crashed"))
	}
	after := r.waitReleased()
	t.Logf("%d runs, %d clients, %d messages, %d commits, %d gaps, %d disconnects; idle nodes before and after: %+v, %+v",
		r.run, r.size, r.count("sent"), r.count("commit"), r.count("gap"), r.count("disconnected"), r.idle, after)
}

// waitReleased waits for I7, and returns what the nodes still hold.
func (r *rig) waitReleased() (now resources) {
	r.t.Helper()
	harness.Retry(r.t, harness.Timeout, func() error {
		time.Sleep(time.Second) // the interval of polling, since a dump of all goroutines is dear
		now = r.resources(r.nodes)
		return now.checkReleased(r.idle, len(r.nodes))
	})
	return now
}

func (r *rig) checkHistory() {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := r.checker
	for _, room := range r.rooms {
		k.checkStored(room, storedContent(r.t, r.dir, room))
	}
	k.checkCommits()
	k.checkHandled()
	limits := map[string]time.Duration{}
	for name, limit := range r.limits {
		limits[name] = r.limitInLayout(limit)
	}
	if harness.InFakeTime(r.t) || os.Getenv("TRUNKLINE_LIMITS") != "" {
		k.checkTimes(limits)
	}
	for _, name := range slices.Sorted(maps.Keys(k.timings)) {
		v, limit := k.timings[name], "none"
		if limits[name] != 0 {
			limit = limits[name].String()
		}
		r.t.Logf("time: %s | %s | %d runs | p50 %.2f s | p99 %.2f s | max %.2f s | limit %s",
			r.spec.name, name, len(v), percentile(v, 50).Seconds(), percentile(v, 99).Seconds(), slices.Max(v).Seconds(), limit)
	}
}
