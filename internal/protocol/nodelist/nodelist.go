// Package nodelist tells the SDKs at which addresses they can reach the other nodes.
//
// An SDK names the address that it has reached. It gets a list only if that address belongs to this node, so an SDK behind a
// proxy or a load balancer learns nothing. The list has only addresses of the same scope. A secret that was sent without TLS
// to a loopback or private address therefore never goes to a public one.
//
// The package starts no goroutines.
package nodelist

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// rttStep is the unit to which round trips are rounded down when nodes are sorted. SDKs spread over nodes that are then equally near.
const rttStep = 20 * time.Millisecond

// Node is one node of the cluster: its addresses, whether it is this node, whether it is ready, and the round trip to it.
type Node struct {
	// Addrs has the addresses of each listener. All nodes list their listeners in the same order.
	Addrs [][]netip.AddrPort
	Self  bool
	Ready bool
	RTT   time.Duration // from this node
}

// Directory has the current nodes. It is safe for concurrent use. The zero value and nil have no nodes.
type Directory struct {
	current atomic.Pointer[snapshot]
}

type snapshot struct {
	nodes   []Node
	version uint64 // rises with each change other than that of a round trip
}

// Set replaces the nodes, and raises the list's version if their addresses or readiness have changed. Calls must not overlap.
func (d *Directory) Set(nodes []Node) {
	old := d.load()
	next := &snapshot{nodes, old.version}
	if !slices.EqualFunc(old.nodes, nodes, func(a, b Node) bool {
		return a.Ready == b.Ready && slices.EqualFunc(a.Addrs, b.Addrs, slices.Equal)
	}) {
		next.version++
	}
	d.current.Store(next)
}

var empty = &snapshot{version: 1}

func (d *Directory) load() *snapshot {
	if d == nil {
		return empty
	}
	return cmp.Or(d.current.Load(), empty)
}

// list returns up to wire.MaxNodes addresses for an SDK that has reached this node at the given address, or nil if that is not this node's.
// They all have the same listener and scope as that one. Ready nodes come first, the nearest first, and the reached address comes last.
// Unready nodes stay in the list, because all others look unready to a node that is cut off.
func (s *snapshot) list(reached netip.AddrPort) (addrs []netip.AddrPort) {
	self := slices.IndexFunc(s.nodes, func(n Node) bool { return n.Self })
	if self < 0 {
		return nil
	}
	listener := slices.IndexFunc(s.nodes[self].Addrs, func(own []netip.AddrPort) bool { return slices.Contains(own, reached) })
	if listener < 0 {
		return nil
	}

	nodes := slices.Clone(s.nodes)
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	slices.SortStableFunc(nodes, func(a, b Node) int { return cmp.Compare(a.distance(), b.distance()) })

	for _, n := range nodes {
		for _, addr := range n.Addrs[listener] {
			if addr != reached && scopeOf(addr.Addr()) == scopeOf(reached.Addr()) && !slices.Contains(addrs, addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	return append(addrs[:min(len(addrs), wire.MaxNodes-1)], reached)
}

func (n Node) distance() time.Duration {
	if n.Self || !n.Ready {
		return time.Hour + n.RTT.Truncate(rttStep)
	}
	return n.RTT.Truncate(rttStep)
}

// scope classifies an IP address by its family, and by whether it is a loopback, link-local, private or shared one.
type scope struct{ ipv4, loopback, linkLocal, private, shared bool }

// sharedRange is the range of RFC 6598, which overlay networks use.
var sharedRange = netip.MustParsePrefix("100.64.0.0/10")

func scopeOf(a netip.Addr) scope {
	return scope{a.Is4(), a.IsLoopback(), a.IsLinkLocalUnicast(), a.IsPrivate(), sharedRange.Contains(a)}
}

// Subscription records whether an SDK's connection has asked for the list of nodes, and which version it has got. It is safe for
// concurrent use. The zero value has not subscribed.
type Subscription struct {
	request atomic.Pointer[request]
}

type request struct {
	reached netip.AddrPort
	sent    atomic.Uint64 // version of the last list
}

// Start subscribes the connection to the list of nodes. payload is that of the SDK's Nodes frame, with the one address at which it has
// reached this node. Start fails for any other payload, and on a second call.
func (s *Subscription) Start(payload []byte) error {
	addrs, err := Parse(payload)
	if err != nil {
		return err
	}
	if len(addrs) != 1 || !s.request.CompareAndSwap(nil, &request{reached: addrs[0]}) {
		return errors.New("a connection may send one Nodes frame, with one address")
	}
	return nil
}

// Outdated reports whether the SDK has subscribed and lacks the current list of nodes, so that Update would return a frame.
func (s *Subscription) Outdated(d *Directory) bool {
	r := s.request.Load()
	return r != nil && r.sent.Load() != d.load().version
}

// Update returns a Nodes frame with the current list, and marks that list as sent. It returns nil if the SDK has it, or has not subscribed.
func (s *Subscription) Update(d *Directory) *wire.Frame {
	r := s.request.Load()
	now := d.load()
	if r == nil || r.sent.Swap(now.version) == now.version {
		return nil
	}
	return &wire.Frame{Type: wire.Nodes, Payload: Append(nil, now.list(r.reached)...)}
}
