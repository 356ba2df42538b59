package simulation

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// The invariants. Those with a star need clocks within 1 % of the true rate. The others hold with any clocks.
// An app that serves without a quorum gives up I2* and the leases of its backends, and keeps the rest.
//
//	I1          The epochs of the frames that a node or a backend accepts never fall.
//	I2*         No backend can run a room's handlers after the room was loaded in a later epoch.
//	I2          The epochs of a room's records never fall. A commit fails if it starts after a later epoch has opened the room.
//	I3          Every acknowledged message is stored once and in order. All commits and loads belong to one history.
//	I4          Replicas return the same results, and have the same hash at the same index.
//	I6          A leader grants no renewal that arrived after the next election.
//	leases*     The table ends a node's lease, or marks a backend as gone, only after the holder's lease has expired.
//	stability*  One change of leader, or two lost renewals, interrupt no lease.
//	replies     See replies_test.go.
//	alarms      While the store has an alarm, the table has a reminder that is not later. A stored alarm stays until it fires or
//	            a handler replaces it. It changes its room once, and never before its time by the backend's clock.
//	requests    An unsafe request reaches at most one handler, and a keyed one changes its stored room at most once. No handler
//	            sees either kind if it is refused. No request is repeated after its response has begun, or without its body.
//	versions    While a room has a row or a reminder, only backends with its required version are chosen for it.
//	stores      No backend with another store is chosen for a stored room.
//	progress    Within progressLimit after the last fault, every message is acknowledged, every alarm has fired, every request
//	            has ended, and every node has a lease.

const progressLimit = 40 * time.Second

type violation string

func (w *world) failf(format string, args ...any) { panic(violation(fmt.Sprintf(format, args...))) }

// roomHistory is what an observer of all processes knows about a room.
type roomHistory struct {
	ran     wire.Epoch // the highest epoch in which a backend has started to load the room
	opened  wire.Epoch // the highest epoch for which store.Open has returned
	content []byte     // the longest content that was committed or loaded
	newest  file       // the record with the highest number
	stored  [clientCount]uint64

	state   store.State // what the next opener would load
	version string      // the backend version that the room requires, if any
}

func (p *process) checkEpoch(c *channel) {
	if c.epoch < p.epochs[c.room] {
		p.w.failf("I1: %v accepts epoch %d of room %d after epoch %d", p, c.epoch.Index(), c.room, p.epochs[c.room].Index())
	}
	p.epochs[c.room] = c.epoch
}

// checkHandlers treats a loaded room with a lease as running, because a timer may call a handler at any moment.
func (w *world) checkHandlers() {
	for _, b := range w.backends {
		for _, r := range b.rooms {
			if r == nil || !r.loaded || r.released || r.epoch >= w.rooms[r.id].ran || b.dead || !b.deadline.Held() {
				continue
			}
			if w.serves {
				b.reach("two copies of a serving app's room run")
				continue
			}
			if w.clocksAreGood() {
				w.failf("I2: %v runs room %d in epoch %d after epoch %d", b, r.id, r.epoch.Index(), w.rooms[r.id].ran.Index())
			}
			b.reach("bad clocks let two epochs overlap")
		}
	}
}

// checkCommit runs after each committed entry.
func (w *world) checkCommit() {
	w.checkReminders()
	w.noteVersions()
	for _, n := range w.nodes {
		w.checkNodeLease(n)
	}
	for _, b := range w.backends {
		if b == nil || b.dead || w.serves || !w.clocksAreGood() || !b.deadline.Held() {
			continue
		}
		if _, live := w.leader.table.BackendByName(app, backendNames[b.machine-nodeCount], true, b.incarnation); !live {
			w.failf("leases: the table marks %v as gone, but its lease has %v left", b, b.deadline.Left())
		}
	}
}

// checkNodeLease includes a node that has exited, because the leases that it granted may still be valid.
func (w *world) checkNodeLease(n *node) {
	if _, open := w.leader.table.Lease(n.lease); !open && w.clocksAreGood() && n.deadline.Held() {
		w.failf("leases: the table has ended the lease of %v, which has %v left", n, n.deadline.Left())
	}
}

func (w *world) checkLapse(p *process) {
	if w.mild {
		w.failf("stability: the lease of %v was interrupted", p)
	}
}

// checkOpened checks loaded content. committed is the length of the room's history when the load started.
func (w *world) checkOpened(r *hostedRoom, content []byte, committed int) {
	if len(content) < committed {
		w.failf("I3: epoch %d of room %d loads %v, but %v was committed", r.epoch.Index(), r.id, content, w.rooms[r.id].content)
	}
	w.rooms[r.id].opened = max(w.rooms[r.id].opened, r.epoch)
	w.extendHistory(r.id, content)
}

// checkCommitted checks a successful commit. opened is the room's highest opened epoch when the commit started.
func (w *world) checkCommitted(r *hostedRoom, content []byte, opened wire.Epoch) {
	if r.epoch < opened {
		w.failf("I2: epoch %d of room %d commits after epoch %d was opened", r.epoch.Index(), r.id, opened.Index())
	}
	w.extendHistory(r.id, content)
}

// checkRecord checks a new file in the bucket. A file below the newest one has no effect, because no opener reads it.
func (w *world) checkRecord(room wire.RoomID, f file) {
	newest := &w.rooms[room].newest
	if f.name < newest.name || strings.HasPrefix(f.name, "saved-") { // a marker is no record
		return
	}
	epochOf := func(f file) wire.Epoch { return wire.Epoch(binary.BigEndian.Uint64(f.data[5:])) }
	if newest.data != nil && epochOf(f) < epochOf(*newest) {
		w.failf("I2: room %d has a record of epoch %d after one of epoch %d", room, epochOf(f).Index(), epochOf(*newest).Index())
	}
	*newest = f
	w.checkAlarmRecord(room, f.data)
}

func (w *world) extendHistory(room wire.RoomID, content []byte) {
	if room == quietRoom { // its deletion ends a history, so only checkAlarmRecord applies
		return
	}
	h := &w.rooms[room]
	shared := min(len(content), len(h.content))
	if !bytes.Equal(content[:shared], h.content[:shared]) {
		w.failf("I3: room %d has two histories, %v and %v", room, h.content, content)
	}
	for i := shared; i < len(content); i += 2 {
		from, seq := content[i], uint64(content[i+1])
		if from == requestMark {
			w.requests[seq].checkStored()
			continue
		}
		if from == firedMark {
			continue
		}
		if h.stored[from]++; seq != h.stored[from] {
			w.failf("I3: room %d stores message %d of client%d, want %d", room, seq, from, h.stored[from])
		}
	}
	h.content = append(h.content, content[shared:]...)
}

func (c *client) checkAcknowledged() {
	if stored := c.w.rooms[c.room].stored[c.number]; c.acked > stored {
		c.w.failf("I3: message %d of %v is acknowledged, but only %d are stored", c.acked, c, stored)
	}
}

func (n *node) applyAndCheck(index uint64) {
	var buffer [2]placement.Result
	e := n.w.log[index-1]
	if results, err := n.table.Apply(index, e.data, buffer[:0]); err != nil || !slices.Equal(results, e.results) {
		n.w.failf("I4: %v applies entry %d with %v (error %v), want %v", n, index, results, err, e.results)
	}
}

// awaitProgress ends the schedule once the faults are over and everything has recovered.
func (w *world) awaitProgress() {
	waiting := w.unrecovered()
	switch {
	case waiting == nil && w.now >= w.calmAt && w.alarmsAreOver():
		w.checkFinalState()
		w.done = true
	case w.now > w.calmAt+progressLimit && waiting == nil:
		w.failf("progress: an alarm has not fired, or its reminder has stayed")
	case w.now > w.calmAt+progressLimit:
		w.failf("progress: %v has not recovered", waiting)
	}
	w.after(max(250*ms, w.calmAt-w.now), w.awaitProgress)
}

func (w *world) unrecovered() *process {
	for _, q := range w.requests {
		if !q.ended && !q.node.dead {
			return q.node.process
		}
	}
	for _, c := range w.clients {
		if c.acked < c.sent || !c.hasAllReplies() {
			return c.process
		}
	}
	for _, n := range w.nodes {
		if n.dead || !n.deadline.Held() || n.table.Index() != w.leader.table.Index() {
			return n.process
		}
	}
	for _, b := range w.backends {
		if b.dead || !b.deadline.Held() {
			return b.process
		}
	}
	return nil
}

func (w *world) checkFinalState() {
	for id := range wire.RoomID(roomCount) {
		last := &hostedRoom{id: id, epoch: wire.MakeEpoch(2, 0)}
		_, state, err := store.Open(context.Background(), bucket{process: w.clients[0].process, room: id}, id, last.epoch)
		if err != nil {
			w.failf("I3: open room %d at the end: %v", id, err)
		}
		w.checkOpened(last, state.Content, len(w.rooms[id].content))
	}
	// Hashes are expensive, so only some schedules compare them.
	if n := w.nodes[w.intn(nodeCount)]; n != w.leader && w.oneIn(8) && n.table.Hash() != w.leader.table.Hash() {
		w.failf("I4: the table of %v has another hash at index %d", n, n.table.Index())
	}
}
