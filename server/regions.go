package server

import (
	"context"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/dns"
	"github.com/trunkline-edge/trunkline/edge/api"
)

const maxClientURLBytes = 300

// publicNodes returns the cluster's nodes for DNS and region discovery. It includes dead nodes, marked as not ready, so that
// a failed region keeps its DNS name.
func (n *node) publicNodes() (out []dns.Node) {
	for _, m := range n.cluster.Members() {
		if m.Revoked {
			continue
		}
		live := m.Status == "live"
		next := dns.Node{
			Name: m.Node, Region: m.Region, IPv4: m.IPv4, IPv6: m.IPv6, ServesDNS: m.DNS, RTT: m.RTT, Live: live, Ready: live && !m.Draining && !m.WrongClock,
			WrongClock: m.WrongClock,
		}
		if m.Node == n.cfg.NodeID {
			next.Ready = n.checkReady() == nil
		} else if n.peers.IsUnresponsive(m.Node) {
			next.Ready = false
		}
		if last := len(out) - 1; last >= 0 && out[last].Name == m.Node { // a restarted node briefly has two leases
			out = out[:last]
		}
		out = append(out, next)
	}
	return out
}

// regionCache caches the response to GET /discovery/v2/ping.
type regionCache struct {
	mu        sync.Mutex
	updatedAt time.Time
	list      []api.Region
}

// regions returns the URL of one ready node per region. For the local region, it prefers this node.
func (n *node) regions() []api.Region {
	o := &n.regionCache
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.updatedAt) < dns.NodeCacheTTL {
		return o.list
	}
	n.peers.MarkUsed()
	urls := n.peers.RegionURLs(n.publicNodes())
	switch {
	case n.checkReady() != nil:
	case n.cfg.DNSZone == "":
		urls[n.cfg.Region] = "" // package api substitutes this node's URL
	default:
		urls[n.cfg.Region] = n.clientURL()
	}
	o.updatedAt, o.list = time.Now(), nil
	for region, at := range urls {
		o.list = append(o.list, api.Region{Name: region, URL: at})
	}
	slices.SortFunc(o.list, func(a, b api.Region) int { return strings.Compare(a.Name, b.Name) })
	return o.list
}

func (n *node) clientURL() string {
	return n.cfg.regionURL(n.tls != nil, n.cluster.Lease().NodeAddr, portOf(n.sockets.addr("client")))
}

// regionURL returns the client URL for the node's region. In order of preference, the host comes from --public-url,
// --dns-zone, --public-addr or nodeAddr.
func (s *Config) regionURL(secure bool, nodeAddr, port string) string {
	if s.PublicURL != "" {
		u, _ := url.Parse(s.PublicURL) // validated by Check
		if strings.EqualFold(u.Hostname(), s.zone()) {
			u.Host = s.Region + "." + u.Host // the zone apex may resolve to any region
		}
		return u.String()
	}
	host, _, _ := net.SplitHostPort(nodeAddr)
	if s.DNSZone != "" {
		host = s.Region + "." + s.zone()
	} else if len(s.PublicAddr) > 0 {
		host = s.PublicAddr[0]
	}
	if secure {
		return "https://" + net.JoinHostPort(host, port)
	}
	return "http://" + net.JoinHostPort(host, port)
}

// handleRTTs serves a peer's probe. The response has this node's client URL on the first line, followed by new round-trip
// measurements.
func (n *node) handleRTTs(_ context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
	if n.joined.Load() == nil {
		return nil, errStarting
	}
	measurements, err := n.rtts.ServePoll(body)
	return slices.Concat([]byte(n.clientURL()+"\n"), measurements), err
}
