package mesh

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/dns"
	"github.com/trunkline-edge/trunkline/dns/nearest"
	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/internal/spread"
)

// RegionsConfig describes this node to [Regions].
type RegionsConfig struct {
	Node, Region string
	ClientURL    string // where clients reach this node's region
	HasZone      bool   // whether the node has --dns-zone
	CheckReady   func() error
	Cluster      *cluster.Node
	Spread       *spread.Node
	Log          *slog.Logger
}

// Regions knows which nodes can take clients, at which URLs, and how far they are from the clients' networks. It is safe for
// concurrent use.
type Regions struct {
	RTTs *nearest.Map

	cfg      RegionsConfig
	rttTopic *spread.Topic
	probed   dns.Peers

	mu       sync.Mutex
	listedAt time.Time
	list     []api.Region
}

// NewRegions adds the round trips to the topics of cfg.Spread.
func NewRegions(cfg RegionsConfig) *Regions {
	rtts := nearest.New(cfg.Node, time.Now)
	return &Regions{RTTs: rtts, cfg: cfg, rttTopic: cfg.Spread.Add("rtts", nearest.Log{Map: rtts})}
}

// Nodes returns the cluster's nodes for DNS and region discovery. It includes dead nodes, marked as not ready, so that
// a failed region keeps its DNS name.
func (r *Regions) Nodes() (out []dns.Node) {
	for _, m := range r.cfg.Cluster.Members() {
		if m.Revoked {
			continue
		}
		live := m.Status == "live"
		next := dns.Node{
			Name: m.Node, Region: m.Region, IPv4: m.IPv4, IPv6: m.IPv6, ServesDNS: m.DNS, RTT: m.RTT, Live: live, Ready: live && !m.Draining && !m.WrongClock,
			WrongClock: m.WrongClock,
		}
		if m.Node == r.cfg.Node {
			next.Ready = r.cfg.CheckReady() == nil
		} else if r.probed.IsUnresponsive(m.Node) {
			next.Ready = false
		}
		if last := len(out) - 1; last >= 0 && out[last].Name == m.Node { // a restarted node briefly has two leases
			out = out[:last]
		}
		out = append(out, next)
	}
	return out
}

// AnyNodeIsReady reports whether some node, which may be this one, can take clients.
func (r *Regions) AnyNodeIsReady() bool {
	return slices.ContainsFunc(r.Nodes(), func(n dns.Node) bool { return n.Ready })
}

// List returns the URL of one ready node per region, for GET /discovery/v2/ping. For the local region, it prefers this node.
func (r *Regions) List() []api.Region {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.listedAt) < dns.NodeCacheTTL {
		return r.list
	}
	r.probed.MarkUsed()
	urls := r.probed.RegionURLs(r.Nodes())
	switch {
	case r.cfg.CheckReady() != nil:
	case !r.cfg.HasZone:
		urls[r.cfg.Region] = "" // package api substitutes this node's URL
	default:
		urls[r.cfg.Region] = r.cfg.ClientURL
	}
	r.listedAt, r.list = time.Now(), nil
	for region, at := range urls {
		r.list = append(r.list, api.Region{Name: region, URL: at})
	}
	slices.SortFunc(r.list, func(a, b api.Region) int { return strings.Compare(a.Name, b.Name) })
	return r.list
}
