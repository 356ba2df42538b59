package simulation

import (
	"github.com/trunkline-edge/trunkline/internal/protocol/delivery"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file puts models of both SDKs around the real delivery.ToClient. The backend numbers a session's replies, keeps them in a
// bounded buffer until the client acknowledges them, and starts each channel with its count. Replies travel without their numbers,
// so the node and the client count them. The invariant is that no reply is missing without a gap, and that none arrives twice.
//
// An app that serves without a quorum has one exception. Two copies of its room can run, and a client can return to the copy that
// it has left. The client then gets a gap, followed by all replies that this copy still keeps.

const (
	replyBuffer = 3
	// numberingSize separates the numberings of one client's outboxes.
	numberingSize = 2 * wire.SequenceStride
)

// reply has only the fields that the invariant needs.
type reply struct {
	previous  *reply // the preceding reply to the same client, from any backend
	delivered bool
}

// outbox is the backend's side of a session.
type outbox struct {
	channel *channel
	last    uint64
	kept    []*reply // ends with number last
	newest  *reply
	left    bool // the client has gone on to another outbox
}

// inbox is the client's side of a session.
type inbox struct {
	seen     uint64 // the number of the last reply
	afterGap bool
	received *reply // the last reply that arrived

	// Only an observer of all processes knows these fields.
	produced *reply             // the last reply that any backend produced
	outboxes map[uint64]*outbox // by numbering
}

// numbering identifies the outbox of a count. The epoch cannot do that, because a backend may load a room twice in one epoch.
func numbering(count uint64) uint64 { return (count + 1) / numberingSize }

// newOutbox starts a returning client at a number that no earlier count fits.
func (in *inbox) newOutbox(resumed bool) *outbox {
	o := new(outbox)
	if resumed {
		o.last = uint64(len(in.outboxes)+1)*numberingSize - 1
	}
	if in.outboxes == nil {
		in.outboxes = map[uint64]*outbox{}
	}
	in.outboxes[numbering(o.last)] = o
	return o
}

func (o *outbox) first() uint64 { return o.last + 1 - uint64(len(o.kept)) }

func (o *outbox) send(to *client) {
	r := &reply{previous: o.newest}
	if o.newest == nil {
		r.previous = to.produced
	}
	o.last, o.newest, to.produced = o.last+1, r, r
	if o.kept = append(o.kept, r); len(o.kept) > replyBuffer {
		o.kept = o.kept[1:]
	}
	o.channel.reply(r)
}

func (o *outbox) acknowledge(number uint64) {
	if number >= o.first() && number <= o.last {
		o.kept = o.kept[number+1-o.first():]
	}
}

func (o *outbox) reopen(c *channel) {
	o.channel = c
	c.sequence(o.last+1, o.first())
}

func (o *outbox) resend(from uint64) {
	from = min(max(from, o.first()), o.last+1)
	o.channel.sequence(from, from)
	for _, r := range o.kept[from-o.first():] {
		o.channel.tunnel.backend.reach("a backend resends a reply")
		o.channel.reply(r)
	}
}

// toOutbox carries a frame from the client's node to the backend, which ignores it on a replaced channel.
func (c *channel) toOutbox(handle func(o *outbox)) {
	c.atSession.send(func() {
		c.tunnel.atNode.send(func() {
			c.tunnel.backend.enqueue(c.hosted, func() {
				if o := c.hosted.outboxes[c.session.client.number]; o.channel == c {
					handle(o)
				}
			})
		})
	})
}

func (c *channel) sequence(next, first uint64) {
	c.toNode(func(s *session) {
		loss, then := s.toClient.Sequence(next, first)
		s.apply(loss)
		s.apply(then)
	})
}

func (c *channel) reply(r *reply) {
	c.toNode(func(s *session) {
		d := s.toClient.Message()
		if s.apply(d); d.Action != delivery.Skip {
			s.atNode.send(func() { s.receiveReply(r) })
		}
	})
}

// apply carries out a decision of s.toClient.
func (s *session) apply(d delivery.Decision) {
	switch d.Action {
	case delivery.Skip:
		s.node.reach("a node skips a reply until the resend")
	case delivery.Resend:
		s.channel.toOutbox(func(o *outbox) { o.resend(d.From) })
	case delivery.Gap:
		if d.From < d.To {
			s.node.reach("the buffer has lost replies")
		}
		s.atNode.send(func() {
			if s.advance(d.To - 1) {
				s.client.afterGap = true
			}
		})
	case delivery.Close:
		s.node.w.failf("replies: %v is closed, although it can handle a gap", s.client)
	}
}

// advance sets the connection's count, and reports whether that is news to the client.
func (s *session) advance(count uint64) bool {
	c := s.client
	if s.count = count; numbering(count) == numbering(c.seen) && count <= c.seen {
		c.reach("a client has this position from its previous node")
		return false
	}
	if o := c.outboxes[numbering(c.seen)]; o != nil && numbering(count) != numbering(c.seen) {
		o.left = true
	}
	c.seen = count
	return true
}

func (s *session) receiveReply(r *reply) {
	c := s.client
	switch {
	case !s.advance(s.count + 1):
		return
	case r.delivered && !(c.w.serves && c.outboxes[numbering(s.count)].left):
		c.w.failf("replies: %v receives number %d twice", c, s.count)
	case r.previous != c.received && !c.afterGap:
		c.w.failf("replies: %v misses a reply before number %d, without a gap", c, s.count)
	}
	r.delivered, c.received, c.afterGap = true, r, false
}

func (c *client) hasAllReplies() bool {
	o := c.outboxes[numbering(c.seen)]
	return o != nil && c.seen == o.last
}
