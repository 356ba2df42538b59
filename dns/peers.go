package dns

import (
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// PollInterval is how often a node polls its peers.
	PollInterval = 3 * time.Second
	// peerTimeout is how long an unresponsive peer still counts as ready. DNS needs its own timeout because gossip can take
	// over 10 s to detect a failed region.
	peerTimeout = 7 * time.Second
)

// Peers tracks which other nodes respond to polls. It is safe for concurrent use, and the zero value is ready to use.
type Peers struct {
	reports sync.Map // maps each node name to its latest peerReport
}

type peerReport struct {
	url string
	at  time.Time
}

// RecordResponse marks a node as responsive and stores the node's client URL.
func (p *Peers) RecordResponse(node, url string) { p.reports.Store(node, peerReport{url, time.Now()}) }

// IsUnresponsive reports whether a node has stopped responding to polls. It returns false for a node that has never responded.
func (p *Peers) IsUnresponsive(node string) bool {
	r, known := p.reports.Load(node)
	return known && time.Since(r.(peerReport).at) > peerTimeout
}

// RegionURLs returns the client URL of one random ready peer per region.
func (p *Peers) RegionURLs(nodes []Node) map[string]string {
	urls := map[string]string{}
	for _, i := range rand.Perm(len(nodes)) {
		if r, known := p.reports.Load(nodes[i].Name); known && nodes[i].Ready {
			urls[nodes[i].Region] = r.(peerReport).url
		}
	}
	return urls
}
