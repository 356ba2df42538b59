package simulation

import (
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
)

const raftTick = 250 * ms

// raft models consensus. The log holds the committed entries, and an entry's index is its position plus 1.
type raft struct {
	log        []*entry
	tail       []*entry // the current leader's uncommitted entries
	term       uint64
	leader     *node         // its table has applied the whole log
	electionAt time.Duration // 0 while the leader has a quorum
	lagUntil   [nodeCount]time.Duration

	diskStalledUntil time.Duration // nothing is committed earlier, but heartbeats continue
}

type entry struct {
	data      []byte // nil for a barrier
	joins     bool   // the entry opens a lease
	results   []placement.Result
	committed func(results []placement.Result)
}

func (w *world) hasQuorum(n *node) bool {
	return n.running() && slices.ContainsFunc(w.nodes[:], n.reaches)
}

func (w *world) reachedPeers(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes[:]), func(peer *node) bool { return !n.reaches(peer) })
}

func (n *node) reaches(peer *node) bool {
	return peer != n && peer.running() && !n.w.isCut(n.process, peer.process) && !n.w.isCut(peer.process, n.process)
}

// tickRaft stands for Raft's heartbeats and timeouts. Without further faults, a failover takes at most Times.FailOver.
func (w *world) tickRaft() {
	switch {
	case w.hasQuorum(w.leader):
		w.electionAt = 0
		w.leader.commitTail(len(w.tail))
		w.replicate()
	case w.electionAt == 0:
		longest := w.times.FailOver - 2*raftTick - w.latency
		w.electionAt = w.now + pick(w, w.between(0, longest), w.between(0, longest), longest)
	case w.now >= w.electionAt:
		w.elect()
	}
	w.after(raftTick, w.tickRaft)
}

// elect starts a new term if a node has a quorum. The previous leader does not learn of that yet.
func (w *world) elect() {
	first := w.intn(nodeCount)
	for i := range nodeCount {
		n := w.nodes[(first+i)%nodeCount]
		if n == w.leader || !w.hasQuorum(n) {
			continue
		}
		n.applyUpTo(uint64(len(w.log)))
		w.leader = n
		kept := w.intn(len(w.tail) + 1)
		for i, e := range w.tail {
			if e.data != nil && i < kept {
				w.append(e)
				n.reach("a new leader commits an entry of the previous one", uint64(len(w.log)))
			} else if e.data != nil {
				n.reach("an election discards an entry")
			}
		}
		w.term, w.tail, w.electionAt = w.term+1, nil, 0
		n.startTerm()
		w.replicate()
		return
	}
}

func (w *world) append(e *entry) {
	w.log = append(w.log, e)
	var err error
	if e.results, err = w.leader.table.Apply(uint64(len(w.log)), e.data, nil); err != nil {
		w.failf("apply a committed entry: %v", err)
	}
	w.checkCommit()
	w.leader.after(0, w.leader.tableChanged)
}

// commit proposes an entry at a node that considers itself the leader. committed is never called if the entry is lost.
func (n *node) commit(commands []placement.Command, committed func([]placement.Result)) {
	w := n.w
	if n.term != w.term {
		n.reach("a deposed leader cannot commit")
		return
	}
	e := &entry{committed: committed}
	if commands != nil {
		e.data, e.joins = placement.AppendEntry(nil, commands...), commands[0].Kind() == placement.KindOpenLease
	}
	w.tail = append(w.tail, e)
	n.after(w.between(w.latency, 2*w.latency), func() {
		if n == w.leader && w.hasQuorum(n) {
			n.commitTail(slices.Index(w.tail, e) + 1)
		}
	})
}

func (n *node) commitTail(count int) {
	for w := n.w; count > 0 && w.now >= w.diskStalledUntil; count-- {
		e := w.tail[0]
		w.tail = w.tail[1:]
		if e.data != nil {
			w.append(e)
			w.replicate()
		}
		e.committed(e.results)
	}
}

// replicate sends the term and the commit index to the followers that lack them.
func (w *world) replicate() {
	leader, term, index := w.leader, w.term, uint64(len(w.log))
	for i, n := range w.nodes {
		switch {
		case n == leader || !n.running() || n.term == term && n.table.Index() == index || w.isCut(leader.process, n.process):
		case n.term == term && w.now < w.lagUntil[i]:
			n.reach("a replica lags")
		default:
			leader.call(n.process, func() { n.follow(leader, term, index) })
		}
	}
}

func (n *node) follow(leader *node, term, index uint64) {
	if term > n.term {
		n.endTerm()
		n.term, n.leader = term, leader
	}
	n.applyUpTo(index)
}

func (n *node) applyUpTo(index uint64) {
	if n.table.Index() >= index {
		return
	}
	for next := n.table.Index() + 1; next <= index; next++ {
		n.applyAndCheck(next)
	}
	n.after(0, n.tableChanged)
}
