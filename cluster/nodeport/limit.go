package nodeport

import (
	"net/netip"
	"slices"
	"sync"

	"github.com/trunkline-edge/trunkline/internal/ratelimit"
)

// pendingSet tracks connections from peers that are not known to be members. It holds at most maxPending connections in
// total, and maxPendingPerAddr from one source address.
type pendingSet struct {
	mu    sync.Mutex
	conns []pendingConn // oldest first
}

type pendingConn struct {
	conn   *Conn
	source netip.Prefix // non-IP addresses share the zero prefix
}

// add inserts c into the set. If the set then exceeds a limit, add removes and returns the oldest connection of the busiest
// source.
func (s *pendingSet) add(c *Conn) (evicted *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = append(s.conns, pendingConn{c, ratelimit.Host(ratelimit.Addr(c.raw.RemoteAddr()))})
	counts, busiest := map[netip.Prefix]int{}, 0
	for _, p := range s.conns {
		counts[p.source]++
		busiest = max(busiest, counts[p.source])
	}
	if busiest <= maxPendingPerAddr && len(s.conns) <= maxPending {
		return nil
	}
	i := slices.IndexFunc(s.conns, func(p pendingConn) bool { return counts[p.source] == busiest })
	evicted = s.conns[i].conn
	s.conns = slices.Delete(s.conns, i, i+1)
	return evicted
}

func (s *pendingSet) remove(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = slices.DeleteFunc(s.conns, func(p pendingConn) bool { return p.conn == c })
}
