package nearest

import (
	"encoding/binary"
	"hash/fnv"
	"net/netip"
	"sync"
	"time"
)

const (
	// MaxNetworks limits the measurements in a Map. A network counts once for each node that has measured it.
	MaxNetworks = 1 << 20
	// maxRecent is how many of this node's latest measurements other nodes can fetch.
	maxRecent = 1 << 16
	// A sample older than replaceAfter hours is replaced by any new measurement, even a slower one. Lookups ignore samples
	// older than expireAfter hours.
	replaceAfter, expireAfter = 24, 14 * 24
	// unit is the resolution of a stored round trip.
	unit = 100 * time.Microsecond
	// A network is a /24 or /48, and a block is 16 adjacent networks. The round trip to an unmeasured network is estimated
	// from the rest of its block.
	networkBits4, blockBits4 = 24, 20
	networkBits6, blockBits6 = 48, 44
	blockSize                = 1 << (networkBits4 - blockBits4)
)

// network is a /24 or /48 packed into an integer. The top byte is the address family, and the low 48 bits are the prefix.
type network uint64

const (
	ipv4 network = iota + 1
	ipv6
	aNode  // marks a cluster node, whose name is hashed to form the prefix
	family = 56
	prefix = 1<<48 - 1
)

// networkOf returns the network of a client, and the prefix lengths of the network and its block.
func networkOf(addr netip.Addr) (n network, bits, block int) {
	if addr = addr.Unmap(); addr.Is4() {
		b := addr.As4()
		return ipv4<<family | network(binary.BigEndian.Uint32(b[:])>>(32-networkBits4)), networkBits4, blockBits4
	}
	b := addr.As16()
	return ipv6<<family | network(binary.BigEndian.Uint64(b[:])>>(64-networkBits6)), networkBits6, blockBits6
}

func networkOfNode(name string) network {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	return aNode<<family | network(h.Sum64()&prefix)
}

func (n network) valid() bool {
	of := n >> family
	return of >= ipv4 && of <= aNode && n&(1<<family-1) <= prefix && (of != ipv4 || n&prefix < 1<<networkBits4)
}

// sample is a measured round trip.
type sample struct {
	rtt  uint16 // in multiples of unit; 0 if unmeasured
	hour uint16 // time of the measurement, in hours since the Unix epoch, modulo 1<<16
}

type nodeSamples struct {
	region   string
	networks map[network]sample
	next     uint64 // sequence number for the next request to the node
	seen     time.Time
}

// Node describes a cluster member for [Map.SetNodes].
type Node struct {
	Name, Region string
	RTT          time.Duration // round trip from this node; 0 if unknown
	Ready        bool          // the node accepts clients
}

// Map holds the measurements of all nodes. It is safe for concurrent use.
type Map struct {
	node string
	now  func() time.Time

	mu      sync.RWMutex
	samples map[string]*nodeSamples // keyed by node name
	regions []region
	recent  []networkRTT // this node's measurements, in a ring
	written uint64       // sequence number of the next measurement
	first   uint64       // sequence number of this process's first measurement
}

type networkRTT struct {
	network network
	rtt     uint16
}

// New returns an empty Map for a node.
func New(node string, now func() time.Time) *Map {
	// Start the sequence numbers at the current time, so that they keep increasing across restarts. Otherwise peers would
	// skip this node's new measurements.
	first := uint64(now().UnixNano())
	return &Map{node: node, now: now, samples: map[string]*nodeSamples{node: {networks: map[network]sample{}}}, written: first, first: first}
}

// Record records the round trip of a client of this node. It ignores a round trip of 0, and private addresses.
func (m *Map) Record(client netip.Addr, rtt time.Duration) {
	if client = client.Unmap(); !client.IsGlobalUnicast() || client.IsPrivate() {
		return
	}
	n, _, _ := networkOf(client)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.record(n, rtt)
}

func (m *Map) record(n network, rtt time.Duration) {
	units := (rtt + unit - 1) / unit
	if units <= 0 || units >= 1<<16 || !m.keep(m.samples[m.node], n, uint16(units)) {
		return
	}
	next := networkRTT{n, uint16(units)}
	if len(m.recent) < maxRecent {
		m.recent = append(m.recent, next)
	} else {
		m.recent[(m.written-m.first)%maxRecent] = next
	}
	m.written++
}

// keep stores a round trip in c, unless c has a recent sample that is at least as fast. It reports whether the round trip
// was stored. If c has used up its share of MaxNetworks, keep evicts random networks to make room.
func (m *Map) keep(c *nodeSamples, n network, rtt uint16) bool {
	hour := m.hour()
	old, known := c.networks[n]
	if known && old.rtt <= rtt && hour-old.hour < replaceAfter {
		return false
	}
	if share := MaxNetworks / len(m.samples); !known {
		for other := range c.networks {
			if len(c.networks) < share {
				break
			}
			delete(c.networks, other)
		}
	}
	c.networks[n] = sample{rtt, hour}
	return true
}

func (m *Map) hour() uint16 { return uint16(m.now().Unix() / 3600) }
