package simulation

import (
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/delivery"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file stands for the code of edge/request and edge/room that carries out the verdicts of the real delivery.Request.

// keptParts is how much of a streamed body the node keeps for another attempt.
const keptParts = 2

// request is an HTTP request on its client's node. It ends with that node, and its client never sends it again.
type request struct {
	id       byte // also its key
	node     *node
	room     wire.RoomID
	parts    int // the number of messages in the body, which streams if there are several
	fate     delivery.Request
	exchange *exchange // nil while the request waits for a route

	bodyDropped, answered, ended bool
	requestHistory
}

// startRequests sends requests to the rooms with sessions until the last fault.
func (w *world) startRequests() {
	for range 8 + w.intn(16) {
		w.after(w.between(500*ms, w.lastFaultAt), func() {
			n := w.nodes[w.intn(nodeCount)]
			n.after(0, n.acceptRequest)
		})
	}
}

func (n *node) acceptRequest() {
	w := n.w
	q := &request{id: byte(len(w.requests)), node: n, room: wire.RoomID(w.intn(quietRoom)), parts: pick(w, 1, 1, keptParts, keptParts+2)}
	q.fate.Idempotence = pick(w, delivery.Unsafe, delivery.Keyed, delivery.Safe)
	w.requests = append(w.requests, q)
	n.reach("a request arrives", uint64(q.id), uint64(q.fate.Idempotence), uint64(q.parts))
	n.every(w.between(20*ms, 200*ms), q.advance)
	if w.oneIn(4) { // the others have no timeout, which would hide a request that is stuck
		n.after(w.between(0, 3*time.Second), q.stop)
	}
}

// advance follows the room's row, and sends the body's next part. It reports whether the request goes on.
func (q *request) advance() bool {
	row, known := q.node.table.Lookup(app, q.room)
	switch x := q.exchange; {
	case q.ended || !q.node.permit.Held():
	case x == nil && known && !row.Free:
		q.open(row.Node, row.Epoch)
	case x == nil:
	case row.Free || row.Epoch != x.epoch || row.Node != x.owner:
		x.atSession.fail()
	case x.ready && x.sent < x.parts:
		q.sendPart()
	}
	return !q.ended
}

func (q *request) open(lease wire.LeaseID, epoch wire.Epoch) {
	n, w := q.node, q.node.w
	i := slices.IndexFunc(w.nodes[:], func(peer *node) bool { return peer.lease == lease && !peer.dead })
	if i < 0 {
		return
	}
	q.checkAttempt()
	owner := w.nodes[i]
	x := &exchange{request: q, parts: q.parts, repeated: q.fate.MayBeDuplicate()}
	x.channel = channel{exchange: x, room: q.room, epoch: epoch, owner: lease}
	x.atSession, x.atOwner = n.dial(owner.process)
	x.atSession.needsLease, x.atOwner.needsLease = true, true
	x.atSession.onClose, x.atOwner.onClose = q.interrupted, func() {}
	x.atSession.send(func() { owner.openExchange(x) })
	q.exchange = x
	if q.fate.Idempotence == delivery.Safe && q.parts == 1 {
		q.sendPart()
	}
	if owner != n && w.isRisky(3) {
		w.after(w.between(0, 500*ms), func() { w.reset(pick(w, x.atSession, x.atOwner)) })
	}
}

func (q *request) opened() {
	q.exchange.ready = true
	q.fate.Opened()
}

func (q *request) sendPart() {
	x := q.exchange
	if q.node.w.isRisky(20) {
		q.node.reach("the client's node finds no space for a body", uint64(q.id), uint64(x.sent))
		q.attemptEnded(wire.CodeTryLater, false)
		return
	}
	x.sent++
	q.fate.Sent()
	part := x.sent
	x.atSession.send(func() { x.pass(part) })
	if part > keptParts {
		q.bodyDropped = true
		q.fate.BodyDropped()
	}
}

func (q *request) responseBegan() {
	q.answered = true
	q.fate.Answered()
}

func (q *request) interrupted() {
	if q.fate.Interrupted() == delivery.End {
		q.attemptEnded(wire.CodeUndelivered, false)
		return
	}
	q.node.reach("a request waits for the next route", uint64(q.id))
	q.closeExchange()
}

// stop stands for a timeout or a drain.
func (q *request) stop() {
	if !q.ended {
		q.node.reach("a node gives up a request", uint64(q.id))
		q.closeExchange()
		q.apply(q.fate.GiveUp(), wire.CodeRestart)
	}
}

func (q *request) closeExchange() {
	if q.exchange != nil {
		q.exchange.atSession.close()
		q.exchange = nil
	}
}

func (q *request) attemptEnded(code wire.Code, byBackend bool) {
	q.closeExchange()
	if code == wire.CodeNormal {
		q.node.reach("a response is complete", uint64(q.id))
		q.ended = true
		return
	}
	q.apply(q.fate.Ended(code, byBackend))
}

func (q *request) apply(verdict delivery.Verdict, code wire.Code) {
	n, id := q.node, uint64(q.id)
	q.ended = verdict != delivery.Repeat && verdict != delivery.SendWhole
	switch verdict {
	case delivery.Repeat:
		n.reach("a request is repeated", id, uint64(code))
	case delivery.SendWhole:
		n.reach("a streamed request is sent whole", id)
		q.parts = 1
	case delivery.Refuse:
		n.reach("a request is refused", id, uint64(code))
	case delivery.Fail:
		n.reach("a request may have taken effect", id, uint64(code))
	case delivery.Abort:
		n.reach("a response is broken off", id, uint64(code))
	}
	q.checkVerdict(verdict)
}
