package simulation

import (
	"net/http"
	"slices"

	"github.com/trunkline-edge/trunkline/internal/protocol/delivery"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file stands for the parts of the owner node and the backend in a request. No cancellation reaches a backend, which would
// only remove schedules.

const (
	// requestMark takes the place of a client's number in a room's content, and is followed by the ID of a request.
	requestMark = firedMark + 1
	// wholeBodyMachine runs the backend that takes no streamed request.
	wholeBodyMachine = nodeCount
)

// exchange is the channel of one attempt at a request.
type exchange struct {
	channel
	request  *request
	parts    int
	repeated bool // wire.RequestRepeated

	ready  bool // the client's node knows that the channel is open on a tunnel
	sent   int  // the parts that have left the client's node
	passed int  // the parts that have left the owner node
}

func (n *node) openExchange(x *exchange) {
	switch t := n.tunnelFor(x.room, x.epoch); {
	case t == nil:
		x.atOwner.close()
	case x.parts > 1 && t.backend.machine == wholeBodyMachine:
		x.end(wire.CodeNoProxy)
	default:
		x.tunnel = t
		t.channels = append(t.channels, &x.channel)
		t.atNode.send(func() { x.hosted = t.backend.host(&x.channel) })
		x.atOwner.send(x.request.opened)
	}
}

// pass forwards a part of the body on the owner node. A move delays only a body that has not begun.
func (x *exchange) pass(part int) {
	switch t := x.tunnel; {
	case x.passed == 0 && t.movingTo[x.room] != 0:
		t.node.reach("a move delays a body", uint64(x.request.id))
	case t.node.w.isRisky(20):
		t.node.reach("the owner node finds no space for a body", uint64(x.request.id), uint64(x.passed))
		x.end(wire.CodeTryLater)
	default:
		x.passed++
		t.atNode.send(func() { t.backend.enqueue(x.hosted, func() { t.backend.receivePart(x, part) }) })
	}
}

// end closes the exchange on the owner node. Only the first call has an effect.
func (x *exchange) end(code wire.Code) {
	x.atOwner.send(func() { x.request.attemptEnded(code, true) })
	x.atOwner.close()
}

// closeAtOwner closes a channel whose tunnel has ended or has lost the room.
func (c *channel) closeAtOwner() {
	switch x := c.exchange; {
	case x == nil:
		c.atOwner.close()
	case x.passed == 0:
		x.end(wire.CodeUnhandled)
	default:
		x.end(wire.CodeUndelivered)
	}
}

// sendRelease sends a RoomRelease, on which the owner node takes the room's open requests for unhandled.
func (t *tunnel) sendRelease(room wire.RoomID, epoch wire.Epoch, rest *int64) {
	t.atBackend.send(func() {
		for _, c := range t.channels {
			if c.exchange != nil && c.room == room && c.epoch == epoch && !c.atOwner.closed {
				t.node.reach("a release returns a request", uint64(c.exchange.request.id))
				c.exchange.end(wire.CodeUnhandled)
			}
		}
		t.node.roomReleased(t, room, epoch, rest)
	})
}

// receivePart starts the handler with the first part. After the last one, the response waits for the room's commit.
func (b *backend) receivePart(x *exchange, part int) {
	r, q := x.hosted, x.request
	if part == 1 {
		b.reach("a handler sees a request", uint64(q.id))
		r.begun = append(r.begun, x)
		q.checkSeen(x.repeated)
	}
	if part < x.parts {
		return
	}
	key := [16]byte{1, q.id}
	if slices.ContainsFunc(r.keys, func(known store.Request) bool { return known.Key == key }) {
		b.reach("a backend knows a request's key", uint64(q.id))
	} else if q.fate.Idempotence != delivery.Safe {
		r.content = append(r.content, requestMark, q.id)
		r.changes++
		if q.fate.Idempotence == delivery.Keyed {
			r.keys = append(r.keys, store.Request{Key: key, Status: http.StatusOK})
		}
	}
	r.waiters = append(r.waiters, waiter{change: r.changes, channel: &x.channel})
	b.save(r)
}

// respond sends the head of the response, and later its end.
func (x *exchange) respond() {
	b := x.tunnel.backend
	x.tunnel.atBackend.send(func() { x.atOwner.send(x.request.responseBegan) })
	b.after(pick(b.w, 0, 500*ms), func() { x.closeAtBackend(wire.CodeNormal) })
}

func (x *exchange) closeAtBackend(code wire.Code) { x.tunnel.atBackend.send(func() { x.end(code) }) }
