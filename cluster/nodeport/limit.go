package nodeport

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

// pendingSet limits the connections from peers that are not known to be members, by choosing an old one to evict. It holds at most
// maxPendingPerAddr connections from one source address, and maxPending from all strangers together. A stranger is an address from which no
// member is connected. So once a link has its first connection, the handshakes of its other connections evict none of another address.
type pendingSet struct {
	mu    sync.Mutex
	conns []pendingConn // oldest first
}

type pendingConn struct {
	conn     *Conn
	stranger bool
}

// sourceOf returns the prefix of a connection's remote IP address, against which limits count it. Non-IP addresses share the zero prefix.
func sourceOf(raw net.Conn) netip.Prefix { return ratelimit.Host(ratelimit.Addr(raw.RemoteAddr())) }

// add inserts c into the set, and returns nil if the limits still hold. If c's source exceeds its limit, add removes and returns that
// source's oldest connection. If the strangers exceed theirs, it removes and returns the oldest connection of the busiest stranger.
func (s *pendingSet) add(c *Conn, stranger bool) (evicted *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = append(s.conns, pendingConn{c, stranger})

	i := s.excess(maxPendingPerAddr, func(p pendingConn) bool { return p.conn.source == c.source })
	if i < 0 {
		i = s.excess(maxPending, func(p pendingConn) bool { return p.stranger })
	}
	if i < 0 {
		return nil
	}

	evicted = s.conns[i].conn
	s.conns = slices.Delete(s.conns, i, i+1)
	return evicted
}

// excess chooses a connection to evict if more than limit connections match. It returns the index of the oldest match from the source
// with the most matches, or -1 if the limit holds.
func (s *pendingSet) excess(limit int, matches func(pendingConn) bool) int {
	counts := map[netip.Prefix]int{}
	busiest, total := 0, 0
	for _, p := range s.conns {
		if matches(p) {
			total++
			counts[p.conn.source]++
			busiest = max(busiest, counts[p.conn.source])
		}
	}
	if total <= limit {
		return -1
	}
	return slices.IndexFunc(s.conns, func(p pendingConn) bool { return matches(p) && counts[p.conn.source] == busiest })
}

func (s *pendingSet) remove(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = slices.DeleteFunc(s.conns, func(p pendingConn) bool { return p.conn == c })
}
