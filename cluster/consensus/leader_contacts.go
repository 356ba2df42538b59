package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// LeaderContacts remembers when a replica last received a leader's request, both in the highest term and in earlier terms. On a
// leader, its own confirmation counts as such a request. The type uses no clock and no goroutine, so that test/simulation can run it.
type LeaderContacts struct {
	mu      sync.Mutex
	term    uint64    // the highest term so far
	inTerm  time.Time // the latest contact in that term
	earlier time.Time // the latest contact in any lower term
}

// Record notes a contact at the time now with the leader of term. It keeps only two times: the latest contact in the highest term so far,
// and the latest in any lower term. A starting replica must record a contact in term 0, since it has forgotten its earlier contacts.
func (c *LeaderContacts) Record(term uint64, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case term > c.term:
		c.earlier = later(c.earlier, c.inTerm)
		c.term, c.inTerm = term, now
	case term == c.term:
		c.inTerm = later(c.inTerm, now)
	default:
		c.earlier = later(c.earlier, now)
	}
}

// Before returns the time of the last contact with a leader of a term below the given one. If a higher term than the given one has been
// recorded, the result is only an upper bound for that time.
func (c *LeaderContacts) Before(term uint64) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term > c.term {
		return later(c.earlier, c.inTerm)
	}
	return c.earlier
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// SilenceBefore returns the time since this replica last had contact with a leader of a term below the given one, and true. Such a contact
// may confirm that leader's leadership, and none can follow once the replica has reached term. Until then, it returns 0 and false.
func (r *Replica) SilenceBefore(term uint64) (_ time.Duration, final bool) {
	if r.Term() < term {
		return 0, false
	}
	now := r.cfg.Now()
	return max(0, now.Sub(r.leaders.Before(term))), true
}

// noteRequest records a leader's request as a contact, and must be called before raft answers the request. It skips a request of an
// earlier term, which raft refuses and which therefore confirms no leadership.
func (r *Replica) noteRequest(rpc raft.RPC) {
	if request, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && request.Term >= r.Term() {
		r.leaders.Record(request.Term, r.cfg.Now())
	}
}

// SetHeartbeatHandler installs handle for raft's heartbeats, and wraps it so that each is first recorded as a contact with the leader.
// Heartbeats do not pass through Consumer.
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		t.noteRequest(rpc)
		handle(rpc)
	})
}
