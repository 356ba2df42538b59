package simulation

// This file models the delivery from a backend to a client. The backend numbers a session's replies, and keeps them in a bounded
// buffer until the client acknowledges them. Each new channel states the client's position. The backend then resends the later
// replies, or reports a gap. The invariant is that no reply is missing without a gap, and that none arrives twice.

const replyBuffer = 3

// position names a reply. The epoch cannot replace the stream, because a backend may load a room twice in one epoch.
type position struct {
	stream *outbox
	number uint64
}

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
}

// inbox is the client's side of a session.
type inbox struct {
	position position
	afterGap bool
	received *reply // the last reply that arrived
	produced *reply // the last reply that any backend produced
}

func (o *outbox) send(to *client) {
	r := &reply{previous: o.newest}
	if o.newest == nil {
		r.previous = to.produced
	}
	o.last, o.newest, to.produced = o.last+1, r, r
	if o.kept = append(o.kept, r); len(o.kept) > replyBuffer {
		o.kept = o.kept[1:]
	}
	o.transmit(o.last, r)
}

func (o *outbox) acknowledge(p position) {
	if p.stream == o {
		o.kept = o.kept[len(o.kept)-min(len(o.kept), int(o.last-p.number)):]
	}
}

func (o *outbox) reopen(c *channel) {
	o.channel = c
	b, from, oldest := c.tunnel.backend, c.position.number, o.last-uint64(len(o.kept))
	switch {
	case c.position.stream != o:
		from = oldest
		o.transmit(from, nil)
	case from < oldest:
		b.reach("the buffer has lost replies")
		from = o.last
		o.transmit(from, nil)
	}
	for ; from < o.last; from++ {
		b.reach("a backend resends a reply")
		o.transmit(from+1, o.kept[from-oldest])
	}
}

// transmit sends a reply. A nil reply is a gap that ends with the given number.
func (o *outbox) transmit(number uint64, r *reply) {
	s, p := o.channel.session, position{o, number}
	o.channel.toClient(func() { s.position = p }, func() { s.client.receiveReply(p, r) })
}

func (c *client) receiveReply(p position, r *reply) {
	if p.stream == c.position.stream && p.number <= c.position.number {
		c.reach("a client has this position from its previous node")
		return
	}
	c.position = p
	switch {
	case r == nil:
		c.afterGap = true
		return
	case r.delivered:
		c.w.failf("replies: %v receives number %d twice", c, p.number)
	case r.previous != c.received && !c.afterGap:
		c.w.failf("replies: %v misses a reply before number %d, without a gap", c, p.number)
	}
	r.delivered, c.received, c.afterGap = true, r, false
}

func (c *client) hasAllReplies() bool {
	return c.position.stream != nil && c.position.number == c.position.stream.last
}
