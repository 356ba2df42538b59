package nearest

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	// unknown stands for a round trip that was not measured.
	unknown = math.MaxUint16
	// minBlockSamples is how many measured networks a block needs for an estimate.
	minBlockSamples = 3
)

// region groups the measurements of a region's nodes.
type region struct {
	name    string
	ready   bool
	samples []*nodeSamples
	rtts    []uint16 // round trips to the other regions, indexed like Map.regions
}

// setRegions groups the measurements by region and computes the round trips between regions.
func (m *Map) setRegions(ready map[string]bool) {
	var regions []region
	nodes := map[string][]network{}
	for name, c := range m.samples {
		i := slices.IndexFunc(regions, func(r region) bool { return r.name == c.region })
		if i < 0 {
			i = len(regions)
			regions = append(regions, region{name: c.region, ready: ready[c.region]})
		}
		regions[i].samples = append(regions[i].samples, c)
		nodes[c.region] = append(nodes[c.region], networkOfNode(name))
	}
	slices.SortFunc(regions, func(a, b region) int { return strings.Compare(a.name, b.name) })
	hour := m.hour()
	for i := range regions {
		regions[i].rtts = make([]uint16, len(regions))
		for k := range regions[:i] {
			away := min(regions[i].closest(nodes[regions[k].name], hour), regions[k].closest(nodes[regions[i].name], hour))
			regions[i].rtts[k], regions[k].rtts[i] = away, away
		}
	}
	m.regions = regions
}

// closest returns the smallest round trip from r to any network in list.
func (r *region) closest(list []network, hour uint16) uint16 {
	rtt := uint16(unknown)
	for _, n := range list {
		rtt = min(rtt, r.measured(n, hour))
	}
	return rtt
}

// measured returns the smallest round trip between a region and a network.
func (r *region) measured(n network, hour uint16) uint16 {
	rtt := uint16(unknown)
	for _, c := range r.samples {
		if s, ok := c.networks[n]; ok && hour-s.hour < expireAfter {
			rtt = min(rtt, s.rtt)
		}
	}
	return rtt
}

// blockMedian returns the median round trip from r to the networks in n's block, or unknown if there are too few samples.
// The second result reports whether the block has any samples at all.
func (r *region) blockMedian(n network, hour uint16) (rtt uint16, some bool) {
	var space [blockSize]uint16
	list := space[:0]
	for i := range network(blockSize) {
		if rtt := r.measured(n&^(blockSize-1)|i, hour); rtt != unknown {
			list = append(list, rtt)
		}
	}
	if len(list) < minBlockSamples {
		return unknown, len(list) > 0
	}
	slices.Sort(list)
	return list[len(list)/2], true
}

// Nearest returns the ready region that is nearest to an address. ok is false if another region may be nearer. bits is the prefix
// length for which the result holds.
func (m *Map) Nearest(addr netip.Addr) (region string, bits int, why string, ok bool) {
	n, bits, block := networkOf(addr)
	m.mu.RLock()
	defer m.mu.RUnlock()
	var space [16]uint16
	hour, rtts, how := m.hour(), space[:0], "measured"
	for i := range m.regions {
		rtts = append(rtts, m.regions[i].measured(n, hour))
	}
	best, sure := m.best(rtts, rtts)
	if !sure {
		all, some := m.estimate(n, rtts, hour)
		if !some { // the whole block is unmeasured
			return "", block, "", false
		}
		if best, sure = m.best(all, rtts); !sure {
			return "", bits, "", false
		}
		if rtts[best] == unknown {
			how = "estimated from adjacent networks"
		}
		rtts = all
	}
	network, _ := addr.Prefix(bits)
	rtt := time.Duration(rtts[best]) * unit
	return m.regions[best].name, bits, fmt.Sprintf("learned: region %s is %v away from %s, %s", m.regions[best].name, rtt, network, how), true
}

// estimate takes each region's measured round trip to n, and returns a copy in which unknown values are replaced by the
// block median. The second result reports whether any region has a sample in n's block.
func (m *Map) estimate(n network, own []uint16, hour uint16) (all []uint16, some bool) {
	for i, rtt := range own {
		if rtt == unknown {
			median, found := m.regions[i].blockMedian(n, hour)
			rtt, some = median, some || found
		} else {
			some = true
		}
		all = append(all, rtt)
	}
	return all, some
}

// best returns the index of the ready region with the smallest round trip to a client. Both arguments are indexed by region.
// The first may include estimates, and the second holds only measurements.
//
// A region without a plausible estimate is ranked by its lower bound (see region.least). If such a region ranks first, sure
// is false.
func (m *Map) best(rtts, own []uint16) (best int, sure bool) {
	best, nearest := -1, uint16(unknown)
	for i, rtt := range rtts {
		if !m.regions[i].ready {
			continue
		}
		least := m.regions[i].least(own)
		uncertain := rtt == unknown || rtt < least && own[i] == unknown
		if uncertain {
			rtt = least
		}
		if rtt < nearest {
			best, nearest, sure = i, rtt, !uncertain
		}
	}
	return best, sure
}

// least returns a lower bound for the round trip to a client. It applies the triangle inequality to the measurements of other regions.
func (r *region) least(known []uint16) uint16 {
	least := uint16(0)
	for i, rtt := range known {
		if away := r.rtts[i]; rtt != unknown && away != unknown {
			least = max(least, max(away, rtt)-min(away, rtt))
		}
	}
	return least
}
