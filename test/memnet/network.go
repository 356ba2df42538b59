package memnet

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
)

// Path describes the delay and loss of one direction between two hosts.
type Path = netsim.Path

// Traffic counts the packets in one direction between two hosts.
type Traffic struct {
	Packets uint64 // packets delivered or in flight
	Lost    uint64 // packets dropped for any reason
}

// Network simulates the delay, loss and partitions between in-memory hosts.
type Network struct {
	mu          sync.Mutex
	rand        *rand.Rand
	hosts       map[string]*Host
	addrs       map[netip.Addr]*Host
	defaultPath Path
	paths       map[[2]string]*path // keyed by source and destination host
	conns       map[*stream]struct{}
}

const (
	// streamTimeout is how long a stream's data may remain undeliverable before the stream breaks.
	streamTimeout = 30 * time.Second
	// retransmitDelay is the extra delay of a lost stream segment, in addition to one round trip.
	retransmitDelay = 200 * time.Millisecond
)

// New returns a network without hosts, delay or loss.
func New(seed uint64) *Network {
	return &Network{
		rand:  rand.New(rand.NewPCG(seed, seed^0x9e3779b97f4a7c15)),
		hosts: make(map[string]*Host),
		addrs: make(map[netip.Addr]*Host),
		paths: make(map[[2]string]*path),
		conns: make(map[*stream]struct{}),
	}
}

// Host adds a host with the IP address addr. It panics if the address is invalid, or if the name or address is in use.
func (n *Network) Host(name, addr string) *Host {
	ip := netip.MustParseAddr(addr).Unmap()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hosts[name] != nil || n.addrs[ip] != nil {
		panic(fmt.Sprintf("memnet: host %s or address %s already exists", name, addr))
	}
	h := &Host{
		net: n, name: name, ip: ip, up: true, nextPort: firstEphemeralPort,
		listeners: make(map[uint16]*listener), packets: make(map[uint16]*packetConn),
	}
	n.hosts[name], n.addrs[ip] = h, h
	return h
}

// SetAll applies p to every pair of distinct hosts, including hosts that are added later.
func (n *Network) SetAll(p Path) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.defaultPath = p
	for key, known := range n.paths {
		if key[0] != key[1] {
			known.Path = p
		}
	}
}

// SetPath sets the delay and loss of traffic from one host to another.
func (n *Network) SetPath(from, to string, p Path) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.path(from, to).Path = p
}

// SetBoth calls SetPath for both directions.
func (n *Network) SetBoth(a, b string, p Path) {
	n.SetPath(a, b, p)
	n.SetPath(b, a, p)
}

// Cut blocks all traffic in one direction.
func (n *Network) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut(from, to)
}

// Partition cuts all paths between different groups of hosts. Unlisted hosts form one more group.
func (n *Network) Partition(groups ...[]string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	group := func(name string) int {
		return slices.IndexFunc(groups, func(g []string) bool { return slices.Contains(g, name) })
	}
	for from := range n.hosts {
		for to := range n.hosts {
			if group(from) != group(to) {
				n.cut(from, to)
			}
		}
	}
}

// Heal undoes all calls to Cut and Partition. Blocked stream data arrives after the path's delay.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.paths {
		p.cut = false
	}
	n.resumeStreams()
}

// Break resets all streams between two hosts and returns how many it reset.
func (n *Network) Break(a, b string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	broken := 0
	for s := range n.conns {
		if s.from.name == a && s.to.name == b || s.from.name == b && s.to.name == a {
			s.reset(errReset)
			broken++
		}
	}
	return broken
}

// Traffic returns the counters for one direction.
func (n *Network) Traffic(from, to string) Traffic {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.path(from, to).traffic
}

// path returns the state of the path from one host to another. The caller holds n.mu.
func (n *Network) path(from, to string) *path {
	key := [2]string{from, to}
	p := n.paths[key]
	if p == nil {
		p = new(path)
		if from != to {
			p.Path = n.defaultPath
		}
		n.paths[key] = p
	}
	return p
}

func (n *Network) cut(from, to string) {
	n.path(from, to).cut = true
	for s := range n.conns {
		s.blockInFlight(from, to)
	}
}

func (n *Network) resumeStreams() {
	for s := range n.conns {
		s.resume()
	}
}

func (n *Network) canReach(from, to *Host) bool {
	return from.up && to.up && !n.path(from.name, to.name).cut
}

// canCarry reports whether a packet with this payload gets from one host to another.
func (n *Network) canCarry(from, to *Host, payload int) bool {
	limit := n.path(from.name, to.name).maxPacket
	return n.canReach(from, to) && (limit == 0 || int64(payload+headerSize) <= limit)
}
