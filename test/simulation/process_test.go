package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/wire"
)

// process is one run of a node, a backend or a client. A restart creates a new process on the same machine.
type process struct {
	w       *world
	machine int
	dead    bool
	sockets []*socket
	epochs  [roomCount]wire.Epoch // the highest epochs of accepted frames

	started   time.Time     // the clock's reading at virtual time 0
	drift     time.Duration // the clock's error, in thousandths
	skew      time.Duration // the wall clock's error at virtual time 0
	suspended time.Duration

	deadline lease.Deadline
	permit   lease.Permit // of a node
	unleased []event      // frames that wait for the lease

	pausedUntil time.Duration
	inCall      bool    // the process is paused inside a call to the bucket
	backlog     []event // the events that were due during a pause
}

func (w *world) newProcess(machine int) *process {
	p := &process{w: w, machine: machine, started: time.Unix(int64(w.intn(1<<30)), 0)}
	p.drift, p.skew = pick(w, -w.maxDrift, 0, w.maxDrift), pick(w, 0, 0, 0, 2*time.Second)
	p.deadline.Clock = p.clock
	return p
}

func (p *process) String() string {
	switch {
	case p.machine < nodeCount:
		return fmt.Sprint("node", p.machine)
	case p.machine < nodeCount+maxBackends:
		return fmt.Sprint("backend", p.machine-nodeCount)
	}
	return fmt.Sprint("client", p.machine-nodeCount-maxBackends)
}

// clock stands for lease.Now.
func (p *process) clock() time.Time { return p.started.Add(p.w.now + p.w.now*p.drift/1000) }

// awakeClock stands for time.Now, which misses suspensions.
func (p *process) awakeClock() time.Time { return p.clock().Add(-p.suspended) }

// after starts a timer on the process's own clock.
func (p *process) after(d time.Duration, run func()) {
	p.w.push(event{at: p.w.now + d*1000/(1000+p.drift), process: p, run: run})
}

// every calls run periodically, until run returns false.
func (p *process) every(d time.Duration, run func() bool) {
	var tick func()
	tick = func() {
		if run() {
			p.after(d, tick)
		}
	}
	p.after(d, tick)
}

func (p *process) paused() bool  { return p.inCall || p.w.now < p.pausedUntil }
func (p *process) running() bool { return !p.dead && !p.paused() }

func (p *process) handle(e event) {
	switch s := e.socket; {
	case s == nil:
		e.run()
	case s.closed:
	case s.needsLease && (len(p.unleased) > 0 || !p.permit.Held()):
		if len(p.unleased) == 0 {
			p.reach("a frame waits for the node's lease")
		}
		p.unleased = append(p.unleased, e)
	default:
		if s.needsLease && !p.deadline.Held() {
			p.reach("a frame passes without the node's lease")
		}
		s.silence = 0
		e.run()
	}
}

// handleUnleased handles the frames that waited for a renewal.
func (p *process) handleUnleased() {
	frames := p.unleased
	p.unleased = nil
	for _, e := range frames {
		p.handle(e)
	}
}

func (p *process) pause(d time.Duration) {
	p.pausedUntil = max(p.pausedUntil, p.w.now+d)
	p.w.after(d, p.resume)
}

// pauseInCall pauses the process without returning to its caller. The rest of the world continues meanwhile.
func (p *process) pauseInCall(d time.Duration) {
	p.inCall = true
	p.w.runUntil(p.w.now + d)
	p.inCall = false
	p.w.after(0, p.resume)
}

// resume handles the backlog. Timers may run before or after the frames that have arrived.
func (p *process) resume() {
	if !p.running() || len(p.backlog) == 0 {
		return
	}
	p.reach("a pause has delayed events")
	timersFirst := p.w.oneIn(2)
	rank := func(e event) int {
		if (e.socket == nil) == timersFirst {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(p.backlog, func(a, b event) int { return rank(a) - rank(b) })
	for p.running() && len(p.backlog) > 0 {
		e := p.backlog[0]
		p.backlog = p.backlog[1:]
		p.handle(e)
	}
}

// exit ends the process. Its peers learn of that after the given silence.
func (p *process) exit(silence time.Duration) {
	p.dead = true
	for _, s := range p.sockets {
		s.lastArrival = max(s.lastArrival, p.w.now+silence)
		s.close()
	}
}
