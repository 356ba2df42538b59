package simulation

import (
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// firstFaultAt leaves time for the cluster to form in most schedules.
const firstFaultAt = time.Second

// plan holds the choices of one schedule. Each schedule enables only some kinds of faults, so that rare combinations occur.
type plan struct {
	mild        bool          // the only fault is one that must interrupt no lease
	serves      bool          // the app serves without a quorum
	hasAlarms   bool          // handlers set alarms, and quietRoom gets requests
	hasDeploys  bool          // backends have two versions, and some deploys the wrong store
	maxDrift    time.Duration // in thousandths
	riskyOneIn  int           // 0 disables faults at risky moments
	bucketOneIn int           // 0 disables faults in calls to the bucket
	lastFaultAt time.Duration // no fault starts later
	calmAt      time.Duration // all faults have ended
	removing    [nodeCount]bool

	shortGraces  bool          // backends may ask for a short grace period
	hasOldNode   bool          // the first node ignores that
	storeLatency time.Duration // the longest time before a commit's calls to the bucket, and after them
	deletionLag  time.Duration // the longest time between two deletions
}

func (w *world) clocksAreGood() bool { return w.maxDrift <= 10 }

// chooseTiming takes a profile, or random values that the node would accept at its start.
func (w *world) chooseTiming() {
	w.times = cluster.TimesOf(placement.OneRegion)
	if w.oneIn(10) { // its long timeouts make schedules expensive
		w.times = cluster.TimesOf(placement.MultiRegion)
	}
	for range pick(w, 0, 8) {
		t := cluster.TimesOf(placement.OneRegion)
		t.FailOver, t.Renew, t.Lease = w.between(600*ms, 5000*ms), w.between(500*ms, 2500*ms), w.between(2000*ms, 7000*ms)
		if t.ExpireAfter = t.Lease + w.between(-1000*ms, 2000*ms); t.Validate() == nil {
			w.times = t
			break
		}
	}
	w.config = defaultConfig
	if w.config.Grace = pick(w, 200*ms, 500*ms, 1000*ms, 2000*ms, 3000*ms, 3000*ms); w.config.Validate() != nil {
		w.config = defaultConfig
	}
	// A renewal crosses the network four times, and waits for a tick.
	w.latency = pick(w, ms, (w.times.RoundTrip-w.times.Tick)/4)
	w.lastMile = pick(w, ms, 20*ms, 150*ms)
	w.shortGraces = w.oneIn(4)
	w.hasOldNode = w.oneIn(2)
	w.storeLatency = pick(w, ms, ms, 100*ms, 700*ms)
	w.deletionLag = pick(w, ms, 300*ms, 3*time.Second)
}

var defaultConfig = edge.Default()

func (w *world) planFaults() {
	w.lastFaultAt = firstFaultAt + w.between(time.Second, 5*time.Second)
	w.calmAt, w.maxDrift, w.hasAlarms = w.lastFaultAt, 10, w.oneIn(4)
	if w.mild = w.oneIn(12); w.mild {
		w.after(w.between(firstFaultAt, w.lastFaultAt), w.mildFault)
		return
	}
	w.serves = w.oneIn(6)
	if w.hasDeploys = w.oneIn(4); w.hasDeploys {
		w.planDeploys()
	}
	w.maxDrift = pick[time.Duration](w, 0, 10, 10, 10, 10, 300)
	w.lossyOneIn, w.riskyOneIn, w.bucketOneIn = pick(w, 0, 0, 20, 100), pick(w, 0, 2, 4), pick(w, 0, 0, 20, 60)
	if w.oneIn(8) {
		w.after(w.between(firstFaultAt, w.lastFaultAt), func() { w.stallDisks(w.faultLength()) })
	}
	for range 1 + w.intn(5) {
		w.after(w.between(firstFaultAt, w.lastFaultAt), w.randomFault)
	}
}

// faultLength returns a time around the grace period, the timeouts for silence, or a node's lease.
func (w *world) faultLength() time.Duration {
	d := w.between(0, pick(w, time.Second, 2*time.Second, 6*time.Second))
	if w.oneIn(6) {
		d = w.times.ExpireAfter + w.between(-2*time.Second, 3*time.Second)
	}
	w.calmAt = max(w.calmAt, w.now+d)
	return d
}

func (w *world) mildFault() {
	w.calmAt = max(w.calmAt, w.now+w.times.Lease)
	switch w.intn(4) {
	case 0:
		w.crashNode(w.leader, w.times.FailOver)
	case 1:
		w.elect()
	case 2:
		w.stallDisks(w.times.ExpireAfter)
	default:
		w.lostRenewal[w.intn(nodeCount)] = 2
	}
}

// stallDisks delays all commits for d.
func (w *world) stallDisks(d time.Duration) {
	w.leader.reach("fault: stalled disks", uint64(d/ms))
	w.diskStalledUntil = w.now + d
	w.calmAt = max(w.calmAt, w.diskStalledUntil)
}

func (w *world) randomFault() {
	n, i, c := w.nodes[w.intn(nodeCount)], w.intn(len(w.backends)), w.clients[w.intn(clientCount)]
	switch b := w.backends[i]; w.intn(15) {
	case 0:
		w.crashNode(n, w.faultLength())
	case 1:
		w.crashBackend(i, w.faultLength())
	case 2, 3:
		w.disturb(n.process)
	case 4, 5:
		w.disturb(b.process)
	case 6:
		w.partition(n)
	case 7:
		w.elect()
	case 8:
		w.remove(n)
	case 9:
		if b.tunnel != nil {
			w.reset(pick(w, b.tunnel.atBackend, b.tunnel.atNode))
		}
	case 10:
		if s := c.session; s.channel != nil && w.oneIn(2) {
			w.reset(s.channel.atOwner)
		} else {
			w.reset(s.atClient)
		}
	case 11:
		if r := b.rooms[c.room]; r != nil {
			b.after(0, func() { b.saveAndRelease(r) })
		}
	case 12:
		n.reach("fault: a healthy node asks to leave")
		n.after(0, n.askToLeave)
	default:
		w.move(c.room)
	}
}

// isRisky reports whether to inject a fault now. Frequent moments pass a high rarity.
func (w *world) isRisky(rarity int) bool {
	return w.riskyOneIn > 0 && w.now >= firstFaultAt && w.now < w.lastFaultAt && w.oneIn(rarity*w.riskyOneIn)
}

// riskyMoment may inject faults while a node has a proposal in flight. Faults at random times rarely hit these moments.
func (w *world) riskyMoment(p *process, tunnel *socket) {
	if !w.isRisky(1) {
		return
	}
	w.after(w.between(0, w.latency), func() {
		if w.disturb(pick(w, p, w.leader.process)); tunnel != nil && w.oneIn(2) {
			w.reset(tunnel)
		}
		if w.oneIn(2) {
			w.randomFault()
		}
	})
}

// disturb pauses, suspends or disconnects a process.
func (w *world) disturb(p *process) {
	d := w.faultLength()
	switch kind := w.intn(6); {
	case kind == 0:
		p.reach("fault: pause", uint64(d/ms))
		p.pause(d)
	case kind == 1 && p.running():
		p.reach("fault: suspension", uint64(d/ms))
		p.suspended += d + d*p.drift/1000
		p.pause(d)
	case kind == 2 && p.machine < nodeCount:
		p.reach("fault: slow replica", uint64(d/ms))
		w.lagUntil[p.machine] = w.now + d
	default:
		from, to, peers := pick(w, true, true, false), pick(w, true, true, false), 1+w.intn(1<<nodeCount-1)
		p.reach("fault: cut to some nodes", uint64(d/ms), uint64(peers))
		for peer := range nodeCount {
			if peers>>peer&1 != 0 && (from || !to) {
				w.cut(p.machine, peer, d)
			}
			if peers>>peer&1 != 0 && to {
				w.cut(peer, p.machine, d)
			}
		}
	}
}

func (w *world) cut(from, to int, d time.Duration) {
	if from != to {
		w.cutUntil[from][to] = max(w.cutUntil[from][to], w.now+d)
	}
}

// partition separates a node from the other nodes. Its backends and clients still reach it.
func (w *world) partition(n *node) {
	d := w.faultLength()
	n.reach("fault: partition", uint64(d/ms))
	for peer := range nodeCount {
		w.cut(n.machine, peer, d)
		w.cut(peer, n.machine, d)
	}
}

func (w *world) reset(s *socket) {
	if !s.closed {
		s.process.reach("fault: connection reset", uint64(s.peer.process.machine))
		s.reset(pick(w, ms, w.between(0, 4*time.Second)))
	}
}

func (w *world) crashNode(n *node, down time.Duration) {
	if !n.dead {
		n.reach("fault: node crash", uint64(down/ms))
		n.restart(down, pick(w, 0, down))
	}
}

func (w *world) crashBackend(i int, down time.Duration) {
	if b := w.backends[i]; !b.dead {
		b.reach("fault: backend crash", uint64(down/ms))
		b.exit(pick(w, 0, down))
		w.after(down, func() { w.startBackend(i) })
	}
}

// remove stands for force-remove, which may follow a revoke. The removed node may be cut off and still serve its rooms.
func (w *world) remove(n *node) {
	if n == w.leader || !w.hasQuorum(w.leader) {
		return
	}
	if w.oneIn(2) {
		w.partition(n)
	}
	if w.oneIn(2) {
		n.reach("fault: force-remove")
		n.removed, w.removing[n.machine] = true, true
		return
	}
	n.reach("fault: revoke")
	w.removing[n.machine] = true
	w.leader.commit([]placement.Command{&placement.Exclude{NodeID: nodeNames[n.machine]}}, func([]placement.Result) {})
}

func (w *world) move(room wire.RoomID) {
	for _, n := range w.nodes {
		n.after(0, func() { n.startMove(room) })
	}
}

// maybeMove may move a room before its sessions have reopened on a backend that has just returned.
func (w *world) maybeMove(room wire.RoomID) {
	if w.riskyOneIn > 0 && w.now < w.calmAt && w.oneIn(w.riskyOneIn) {
		w.move(room)
	}
}
