package link

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// This file chooses the lane for each frame, and keeps the order of a strand that changes its lane.

// laneID identifies a stream within its link. The dialer chooses it at random.
type laneID uint64

// mainLane is the stream with which a link begins. It carries all items that concern a whole flow.
const mainLane laneID = 0

// lane is a stream on which this end may send frames.
type lane struct {
	s       *stream
	load    int    // total weight of its active strands
	awaited uint64 // the offset on the main lane that its next frames are known to follow
}

// lanes spreads a link's outgoing frames over its streams, and keeps each strand in order. Each end does so for its own direction.
type lanes struct {
	link *link
	// several is set while frames are spread over more than one lane.
	several atomic.Bool

	mu        sync.Mutex    // guards the fields below, and all lanes and strands
	list      []*lane       // starts with the main lane
	spreading bool          // frames may use extra lanes, because the round trip is long and the peer supports lanes
	floor     uint64        // the offset on the main lane at which spreading began
	active    []*strand     // exactly the strands that have a lane; empty unless spreading is set
	roundTrip time.Duration // the shortest round trip since the main lane connected, or 0 if it is unknown
	err       error         // set when the peer has ended a lane, because later frames would follow a gap
	dropped   int           // the number of stale frames dropped from the current item
	pool      pool          // decides the length of list
}

// queueFrames queues complete frames that fit in one item. It adds the streams that need a flush to touched.
func (ls *lanes) queueFrames(f *Flow, frames []byte, unreliable bool, touched []*stream) (_ []*stream, err error) {
	if !ls.spreading {
		return touched, ls.link.s.queueFrames(f.id, frames, unreliable)
	}

	for err = ls.err; err == nil && len(frames) > 0; {
		number, n := leadingStrand(frames)
		to := ls.link.s
		if number == wholeFlow {
			err = ls.queueInOrder(f, itemFrames, frames[:n])
		} else {
			st := ls.use(f, number, n)
			chosen := st.laneFor(frames[:n])
			to = chosen.s
			err = ls.queueOnStrand(f, st, chosen, frames[:n], unreliable)
		}

		if !slices.Contains(touched, to) {
			touched = append(touched, to)
		}
		frames = frames[n:]
	}
	return touched, err
}

// queueOnStrand queues a strand's frames on the lane to. It first queues markers for the positions on other lanes that they must follow.
func (ls *lanes) queueOnStrand(f *Flow, st *strand, to *lane, frames []byte, unreliable bool) error {
	if floor := max(f.floor, ls.floor); floor > to.awaited {
		to.s.queueAfter(position{mainLane, floor})
		to.awaited = floor
	}
	to.s.queueAfter(st.last)
	err := to.s.queueFrames(f.id, frames, unreliable)
	st.last = to.s.end()
	return err
}

// queueInOrder queues an item on the main lane. The peer handles it after all earlier frames of f, and before all later ones.
func (ls *lanes) queueInOrder(f *Flow, kind byte, body []byte) error {
	ls.gather(f)
	err := ls.link.s.queueItem(kind, f.id, body)
	f.floor = ls.link.s.end().offset
	return err
}

// gather makes the peer handle the main lane's next items only after the frames that f has sent on other lanes. The caller must then
// raise f.floor or ls.floor, so that later frames on those lanes wait for the main lane.
func (ls *lanes) gather(f *Flow) {
	ends := map[laneID]uint64{}
	for _, st := range f.strands {
		ends[st.last.lane] = max(ends[st.last.lane], st.last.offset)
		st.last = position{}
	}
	for id, offset := range ends {
		ls.link.s.queueAfter(position{id, offset})
	}
}

// use returns the flow's strand with the given number, which it activates if necessary, and counts a write of n bytes for it.
func (ls *lanes) use(f *Flow, number uint32, n int) *strand {
	st := f.strands[number]
	if st == nil {
		st = new(strand)
		f.strands[number] = st
	}
	if st.lane == nil {
		ls.activate(st)
	}

	st.idle = 0
	st.bytes += n
	st.writes++
	if weight := st.recentWeight(); weight > st.weight {
		ls.raiseWeight(st, weight)
	}
	return st
}

// raiseWeight marks an active strand as busy or heavy, and asks for the lane that it then needs. Only lanes.review lowers a weight.
func (ls *lanes) raiseWeight(st *strand, weight int) {
	if st.weight == quietWeight {
		ls.pool.busy++
	}
	st.setWeight(weight)
	if weight == heavyWeight {
		ls.balance() // move the other strands away before their frames queue behind the heavy one's
	}
	ls.demandChanged()
}

// activate assigns the least used lane to a strand. A strand with unacknowledged frames keeps its former lane instead, because the new
// lane would have to wait for those frames.
func (ls *lanes) activate(st *strand) {
	to := ls.leastUsed()
	for _, former := range ls.list {
		if former.s.lane == st.last.lane && !former.s.isAcked(st.last.offset) {
			to = former
		}
	}

	*st = strand{last: st.last, weight: quietWeight}
	st.moveTo(to)
	ls.active = append(ls.active, st)
	ls.demandChanged()
}

// leastUsed returns the connected lane with the lowest load, or else the main lane. It prefers older lanes.
func (ls *lanes) leastUsed() *lane {
	best := ls.list[0]
	for _, l := range ls.list[1:] {
		if l.s.conn.isUp.Load() && (l.load < best.load || !best.s.conn.isUp.Load()) {
			best = l
		}
	}
	return best
}

// balance moves strands to the least used lane where they would share it with less load. Light strands move first, so that a heavy one
// can stay. A strand does not leave a disconnected lane, because the new lane would have to wait for the disconnected one.
func (ls *lanes) balance() {
	best := ls.leastUsed()
	for _, weight := range [...]int{quietWeight, busyWeight, heavyWeight} {
		for _, st := range ls.active {
			if st.weight == weight && best.load+weight < st.lane.load && st.lane.s.conn.isUp.Load() {
				st.moveTo(best)
				best = ls.leastUsed()
			}
		}
	}
}

// setSpreading starts or stops the use of extra lanes. The peer handles all frames queued before the change ahead of any later one.
func (ls *lanes) setSpreading(on bool) {
	if on == ls.spreading {
		return
	}

	for _, f := range ls.link.allFlows() {
		ls.gather(f)
	}
	for _, st := range ls.active {
		st.moveTo(nil)
	}

	ls.pool.busy = 0
	ls.pool.stripes = 0
	ls.active = nil
	ls.spreading = on
	ls.floor = ls.link.s.end().offset
	ls.lanesChanged()
}

// lanesChanged adapts the strands and the link's backlog to the lanes that are connected.
func (ls *lanes) lanesChanged() {
	ls.balance()
	ls.fillStripes()
	ls.several.Store(ls.spreading && slices.ContainsFunc(ls.list[1:], func(l *lane) bool { return l.s.conn.isUp.Load() }))
	ls.link.s.wakeWriter() // wakes the paused flows
}
