package simulation

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

var schedules = flag.Int("schedules", 2000, "number of schedules; from 100,000 on, a run with fixed seeds also requires every path")

const (
	// withRequests is the bit of a seed that adds HTTP requests. They have seeds of their own, so that a change of their model
	// alters no other schedule.
	withRequests = 1 << 40
	// requestsEvery is the number of schedules for each additional one with requests.
	requestsEvery = 8
)

// seedsOf returns the seeds to run for the schedule with a number.
func seedsOf(first, number uint64) []uint64 {
	seed := first + number
	if number%requestsEvery == 0 {
		return []uint64{seed, seed | withRequests}
	}
	return []uint64{seed}
}

// run runs one schedule. It returns the hash of the trace, and the first violation of an invariant.
func run(seed uint64, reached map[string]int, trace io.Writer) (hash uint64, err error) {
	w := &world{reached: reached, trace: trace, queue: make([]event, 0, 64)}
	defer func() {
		switch p := recover().(type) {
		case nil:
		case violation:
			err = fmt.Errorf("at %v: %s", w.now, p)
		default:
			err = fmt.Errorf("at %v: panic: %v\n%s", w.now, p, debug.Stack())
		}
	}()
	w.random.Seed(seed, seed*0x9e3779b97f4a7c15)
	w.chooseTiming()
	w.planFaults()
	if trace != nil {
		fmt.Fprintf(trace, "%+v\ngrace %v, latency %v and %v, %+v\n", w.times, w.config.Grace, w.latency, w.lastMile, w.plan)
	}
	w.startCluster()
	w.startClients()
	if w.hasAlarms {
		w.startVisits()
	}
	if seed&withRequests != 0 {
		w.startRequests()
	}
	w.after(w.lastFaultAt, w.awaitProgress)
	w.runUntil(time.Hour)
	return w.hash, nil
}

func (w *world) startCluster() {
	for i := range w.nodes {
		w.startNode(i, placement.New())
	}
	w.elect()
	first := []placement.Command{&placement.Form{Generation: 1}, &placement.RaiseLevel{Level: placement.MaxLevel}}
	if w.serves {
		set := placement.SetApp{App: app, Secrets: []placement.Secret{{}}, Settings: placement.AppSettings{ServeWithoutQuorum: true}}
		first = append(first, set.Command())
	}
	w.append(&entry{data: placement.AppendEntry(nil, first...)})
	for _, n := range w.nodes {
		n.follow(w.leader, w.term, 1)
	}
	w.after(raftTick, w.tickRaft)
	w.backends = make([]*backend, 2+w.intn(2))
	for i := range w.backends {
		w.startBackend(i)
	}
}

// startClients makes each client send messages during the faults, and one more after them.
func (w *world) startClients() {
	firstMessage := pick(w, 0, 0, 0, w.lastFaultAt-700*ms) // a room without a commit is a special case for the store
	for i := range w.clients {
		c := &client{process: w.newProcess(nodeCount + maxBackends + i), number: i, room: wire.RoomID(i % quietRoom)}
		w.clients[i] = c
		var send func()
		send = func() {
			if c.sent > c.acked && w.now < w.calmAt && !w.mild && w.oneIn(4) && !c.session.atClient.closed {
				c.reach("a waiting client tries another node")
				c.session.atClient.fail()
			}
			if c.sendNext(); w.now < w.calmAt {
				c.after(min(w.between(0, pick(w, 500*ms, 8*time.Second)), w.calmAt-w.now+100*ms), send)
			}
		}
		c.session = &session{atClient: &socket{closed: true}}
		c.after(w.between(300*ms, 700*ms), func() {
			c.connect()
			c.after(firstMessage, send)
		})
	}
}

// Rule simulation.1: The [invariants](test/simulation/check_test.go) hold in 100,000 schedules. Two epochs of a room never
// overlap while each clock is within 1 % of the true rate. With errors of 30 %, every acknowledged message is still stored once
// and in order. The test fails if a fault or a notable path never occurs.
//
// Rule simulation.2: In those schedules, no alarm is lost, fires early or changes its room twice. While the store has an alarm,
// the table has a reminder that is not later, also for rooms that rest or are deleted.
//
// Rule simulation.3: In 12,500 further schedules, [requests](test/simulation/check_request_test.go) keep their rules. An unsafe
// one reaches at most one handler, a keyed one changes its room at most once, none gets two responses, and each one on a live
// node ends.
//
// Proves rules 3.2 and 43.6.
func TestSchedulesKeepTheInvariants(t *testing.T) {
	first, reached := testenv.Seed(t), map[string]int{}
	if os.Getenv("TRUNKLINE_SEED") != "" {
		if _, err := run(first, reached, t.Output()); err != nil {
			t.Fatal(err)
		}
		return
	}
	// Collecting garbage only between schedules avoids the cost of write barriers.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for number := range uint64(*schedules) {
		if number%200 == 0 {
			runtime.GC()
		}
		for _, seed := range seedsOf(first, number) {
			if _, err := run(seed, reached, nil); err != nil {
				t.Fatalf("schedule %d fails %v\nreplay it with TRUNKLINE_SEED=%d", number+1, err, seed)
			}
		}
	}
	needsEveryPath := testenv.Scale(*schedules >= 100_000, false) // new seeds may miss a rare path by chance
	for _, path := range pathsInSource(t) {
		if t.Logf("%9d %s", reached[path], path); reached[path] == 0 && needsEveryPath {
			t.Errorf("no schedule reached %q", path)
		}
	}
}

func pathsInSource(t *testing.T) []string {
	files, _ := filepath.Glob("*_test.go")
	paths := map[string]bool{}
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(`\.reach\("([^"]+)"`).FindAllSubmatch(source, -1) {
			paths[string(match[1])] = true
		}
	}
	if len(paths) == 0 {
		t.Fatal("found no call of reach in the source")
	}
	return slices.Sorted(maps.Keys(paths))
}

// Rule simulation.4: A seed replays its schedule exactly.
func TestSeedReplaysExactly(t *testing.T) {
	hashes := map[uint64]bool{}
	var seeds []uint64
	for number := range uint64(200) {
		seeds = append(seeds, seedsOf(0, number)...)
	}
	for _, seed := range seeds {
		var first, second strings.Builder
		untraced, _ := run(seed, map[string]int{}, nil)
		a, _ := run(seed, map[string]int{}, &first)
		b, _ := run(seed, map[string]int{}, &second)
		if a != untraced || a != b || first.String() != second.String() {
			t.Fatalf("seed %d has the hashes %x, %x and %x, and the traces\n%s\n%s", seed, untraced, a, b, &first, &second)
		}
		if hashes[a] {
			t.Fatalf("seed %d repeats the schedule of another seed", seed)
		}
		hashes[a] = true
	}
}
