package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// LeaderContacts remembers when a replica last had a request of a leader, and of an earlier one. A leader's own confirmation counts
// as such a request. It uses no clock and no goroutine, so that test/simulation can run it.
type LeaderContacts struct {
	mu      sync.Mutex
	term    uint64    // the highest term so far
	inTerm  time.Time // the latest contact in that term
	earlier time.Time // the latest contact in any lower term
}

// Record notes a contact. A replica that starts must record one in term 0, since it has forgotten those before.
func (c *LeaderContacts) Record(term uint64, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case term > c.term:
		c.term, c.inTerm, c.earlier = term, now, later(c.earlier, c.inTerm)
	case term == c.term:
		c.inTerm = later(c.inTerm, now)
	default:
		c.earlier = later(c.earlier, now)
	}
}

// Before returns a time after which no contact in a term below the given one was recorded.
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

// SilenceBefore returns for how long this replica has not helped a leader of a lower term to confirm its leadership. It reports false
// until the replica has reached the term, from when it helps no such leader again.
func (r *Replica) SilenceBefore(term uint64) (_ time.Duration, final bool) {
	if r.Term() < term {
		return 0, false
	}
	now := r.cfg.Now()
	return max(0, now.Sub(r.leaders.Before(term))), true
}

// noteRequest must be called before raft answers a request. One of an earlier term is refused, and confirms nothing.
func (r *Replica) noteRequest(rpc raft.RPC) {
	if request, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && request.Term >= r.Term() {
		r.leaders.Record(request.Term, r.cfg.Now())
	}
}

// SetHeartbeatHandler notes the heartbeats, which do not pass Consumer.
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		t.noteRequest(rpc)
		handle(rpc)
	})
}
