package nearest

import (
	"encoding/binary"
	"errors"
	"time"
)

const (
	// maxAnswer limits the measurements in one poll response. A response has an 8-byte sequence number, then 10 bytes per
	// measurement.
	maxAnswer   = 1000
	measurement = 10
)

var errMessage = errors.New("exchange round-trip measurements: malformed poll message")

// PollRequest returns a request for a peer's new measurements. The request holds the first sequence number that this node
// has not yet received.
func (m *Map) PollRequest(node string) []byte {
	m.mu.RLock()
	defer m.mu.RUnlock()
	var next uint64
	if c := m.samples[node]; c != nil {
		next = c.next
	}
	return binary.BigEndian.AppendUint64(nil, next)
}

// ServePoll returns up to maxAnswer of this node's measurements, starting at the requested sequence number.
func (m *Map) ServePoll(question []byte) ([]byte, error) {
	if len(question) != 8 {
		return nil, errMessage
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	from := max(binary.BigEndian.Uint64(question), m.written-uint64(len(m.recent)))
	to := min(from+maxAnswer, m.written)
	out := binary.BigEndian.AppendUint64(make([]byte, 0, 8+measurement*maxAnswer), to)
	for ; from < to; from++ {
		next := m.recent[(from-m.first)%maxRecent]
		out = binary.BigEndian.AppendUint64(out, uint64(next.network))
		out = binary.BigEndian.AppendUint16(out, next.rtt)
	}
	return out, nil
}

// Merge stores the measurements from a node's ServePoll response. It ignores nodes that were not passed to SetNodes.
func (m *Map) Merge(node string, answer []byte) error {
	if len(answer) < 8 || len(answer) > 8+measurement*maxAnswer || (len(answer)-8)%measurement != 0 {
		return errMessage
	}
	list := answer[8:]
	for i := 0; i < len(list); i += measurement {
		if !network(binary.BigEndian.Uint64(list[i:])).valid() || binary.BigEndian.Uint16(list[i+8:]) == 0 {
			return errMessage
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.samples[node]
	if c == nil || node == m.node {
		return nil
	}
	c.next = binary.BigEndian.Uint64(answer)
	for ; len(list) > 0; list = list[measurement:] {
		m.keep(c, network(binary.BigEndian.Uint64(list)), binary.BigEndian.Uint16(list[8:]))
	}
	return nil
}

// forgetAfter is how long the Map keeps the measurements of a departed node.
const forgetAfter = 24 * time.Hour

// SetNodes updates the list of nodes and their round trips from this node. Call it every few seconds.
func (m *Map) SetNodes(nodes []Node) {
	now := m.now()
	m.mu.Lock()
	defer m.mu.Unlock()
	ready := map[string]bool{}
	for _, n := range nodes {
		c := m.samples[n.Name]
		if c == nil {
			c = &nodeSamples{networks: map[network]sample{}}
			m.samples[n.Name] = c
		}
		c.region, c.seen = n.Region, now
		ready[n.Region] = ready[n.Region] || n.Ready
		if n.Name != m.node {
			m.record(networkOfNode(n.Name), n.RTT)
		}
	}
	for name, c := range m.samples {
		if name != m.node && now.Sub(c.seen) > forgetAfter {
			delete(m.samples, name)
		}
	}
	m.setRegions(ready)
}

// Collect emits the number of measured networks.
func (m *Map) Collect(emit func(name string, value float64, labels ...string)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, r := range m.regions {
		count := 0
		for _, c := range r.samples {
			count += len(c.networks)
		}
		emit("measured_networks", float64(count), "region", r.name)
	}
}
