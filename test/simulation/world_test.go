package simulation

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	nodeCount   = 3
	maxBackends = 3
	clientCount = 3
	roomCount   = 3
	// Machines are numbered: first the nodes, then the backends, then the clients.
	machineCount = nodeCount + maxBackends + clientCount

	ms = time.Millisecond
)

var app = wire.AppID{1}

// world is the state of one schedule. It iterates over no map, so that the seed determines everything.
type world struct {
	random  rand.PCG
	now     time.Duration
	queue   []event // a binary heap
	done    bool
	hash    uint64         // covers the time of every event, and every call of reach
	reached map[string]int // counts the calls of reach
	trace   io.Writer      // nil except in a replay

	times  cluster.Times
	config edge.Config
	plan
	network
	raft

	nodes    [nodeCount]*node
	backends []*backend
	deployed [maxBackends]wire.StoreID // the store of each backend's next start, or 0 before any deploy
	clients  [clientCount]*client
	rooms    [roomCount]roomHistory
	bucket   [roomCount][]file

	alarms     [alarmIDs]alarmHistory
	alarmCount int
	requests   []*request // by ID
}

// An event calls run at a point in time. The process is nil for an event of the world itself.
type event struct {
	at      time.Duration
	process *process
	socket  *socket // the receiving socket, if the event is a frame
	run     func()
}

func (w *world) intn(n int) int   { return int((w.random.Uint64() >> 32) * uint64(n) >> 32) }
func (w *world) oneIn(n int) bool { return w.intn(n) == 0 }

func (w *world) between(low, high time.Duration) time.Duration {
	return low + (high-low)*time.Duration(w.random.Uint64()>>48)>>16
}

func pick[T any](w *world, choices ...T) T { return choices[w.intn(len(choices))] }

// reach records that a fault had an effect, or that a process took a notable path. TestSchedules finds the texts of all calls
// in the source, and fails if a text never occurs.
func (p *process) reach(path string, numbers ...uint64) {
	w := p.w
	w.reached[path]++
	w.mix(uint64(len(path)<<8 | p.machine))
	for _, n := range numbers {
		w.mix(n)
	}
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%10.6f %-9s %s %v\n", w.now.Seconds(), p, path, append([]uint64(nil), numbers...))
	}
}

func (w *world) mix(n uint64) { w.hash = (w.hash ^ n) * 0x100000001b3 }

func (w *world) after(d time.Duration, run func()) { w.push(event{at: w.now + d, run: run}) }

func (w *world) push(e event) {
	w.queue = append(w.queue, e)
	i := len(w.queue) - 1
	for ; i > 0 && w.queue[(i-1)/2].at > e.at; i = (i - 1) / 2 {
		w.queue[i] = w.queue[(i-1)/2]
	}
	w.queue[i] = e
}

func (w *world) pop() event {
	q, n := w.queue, len(w.queue)-1
	first, i := q[0], 0
	for child := 1; child < n; i, child = child, 2*child+1 {
		if child+1 < n && q[child+1].at < q[child].at {
			child++
		}
		if q[child].at >= q[n].at {
			break
		}
		q[i] = q[child]
	}
	q[i], w.queue = q[n], q[:n]
	return first
}

// runUntil runs events in order. An event may call it again, to let time pass in the middle of a blocking call.
func (w *world) runUntil(end time.Duration) {
	for !w.done && w.queue[0].at <= end {
		e := w.pop()
		w.now = e.at
		w.mix(uint64(e.at))
		switch p := e.process; {
		case p == nil:
			e.run()
		case p.dead:
		case p.paused() || len(p.backlog) > 0:
			p.backlog = append(p.backlog, e)
		default:
			p.handle(e)
		}
	}
	w.now = max(w.now, end)
}
