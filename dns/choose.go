package dns

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Source finds the region that is nearest to an address. ok is false if the source has no region for addr. In either case,
// bits is the prefix length of the network around addr for which the result holds.
type Source interface {
	Nearest(addr netip.Addr) (region string, bits int, why string, ok bool)
}

// Override routes the clients of a network to a region.
type Override struct {
	network netip.Prefix
	region  string
	why     string
}

// Overrides holds the values of --dns-region. The longest matching prefix wins.
type Overrides []Override

// ParseOverride parses CIDR=REGION.
func ParseOverride(text string) (Override, error) {
	network, region, ok := strings.Cut(text, "=")
	p, err := netip.ParsePrefix(network)
	if !ok || err != nil || region == "" || p.Addr().Is4In6() {
		return Override{}, fmt.Errorf("invalid region override %.80q: want CIDR=REGION, such as 10.0.0.0/8=eu", text)
	}
	return Override{p.Masked(), region, "--dns-region " + text}, nil
}

// Nearest returns the region of the longest prefix that contains addr.
func (o Overrides) Nearest(addr netip.Addr) (region string, length int, why string, ok bool) {
	best := -1
	for i, each := range o {
		p := each.network
		if p.Addr().BitLen() != addr.BitLen() {
			continue
		}
		if !p.Contains(addr) { // narrow the answer's scope, so that resolvers do not reuse it for clients in p
			length = max(length, commonPrefixLen(p.Addr(), addr)+1)
			continue
		}
		length = max(length, p.Bits())
		if best < 0 || p.Bits() > o[best].network.Bits() {
			best = i
		}
	}
	if best < 0 {
		return "", length, "", false
	}
	return o[best].region, length, o[best].why, true
}

// commonPrefixLen returns the number of leading bits that two addresses of one family share.
func commonPrefixLen(a, b netip.Addr) int {
	x, y := a.AsSlice(), b.AsSlice()
	for i := range x {
		if d := x[i] ^ y[i]; d != 0 {
			return 8*i + bits.LeadingZeros8(d)
		}
	}
	return a.BitLen()
}

// view is a snapshot of the cluster's nodes and DNS names.
type view struct {
	at      time.Time
	names   map[string]*Node
	regions map[string]bool
	exists  map[string]bool // names that have records, and their parents
	all     pool            // nodes that may be in an answer
	ipv4    pool            // like all, but only nodes with an IPv4 address
	ready   int
	places  map[string]coordinates // position of each region, from the location database
	ns      []NameServer
}

// pool holds the nodes that DNS answers may contain, grouped by region.
type pool struct {
	regions map[string][]*Node
	own     string // the region in this pool that is nearest to this node
}

func (s *Server) buildView() *view {
	nodes := s.cfg.Nodes()
	v := &view{
		at: s.cfg.Now(), names: make(map[string]*Node, len(nodes)), regions: map[string]bool{}, exists: map[string]bool{"": true},
		places: map[string]coordinates{}, ns: s.nameServers(nodes),
	}
	for _, ns := range v.ns {
		v.addName(ns.Name)
	}
	var ready, live []*Node
	for i := range nodes {
		n := &nodes[i]
		v.names[n.Name], v.regions[n.Region] = n, true
		v.addName(n.Name)
		v.addName(n.Region)
		if !n.IPv4.IsValid() && !n.IPv6.IsValid() {
			continue
		}
		if n.Ready {
			ready = append(ready, n)
		}
		if n.Live {
			live = append(live, n)
		}
		if _, known := v.places[n.Region]; !known && s.cfg.Locations != nil {
			if at, _, ok := s.cfg.Locations.find(n.address()); ok {
				v.places[n.Region] = at
			}
		}
	}
	if v.ready = len(ready); v.ready == 0 { // without a majority no node is ready, but live nodes still serve clients
		ready = live
	}
	v.all = s.pool(ready)
	v.ipv4 = s.pool(slices.DeleteFunc(slices.Clone(ready), func(n *Node) bool { return !n.IPv4.IsValid() }))
	return v
}

func (n *Node) address() netip.Addr {
	if n.IPv4.IsValid() {
		return n.IPv4
	}
	return n.IPv6
}

func (s *Server) pool(nodes []*Node) pool {
	p := pool{regions: map[string][]*Node{}}
	for _, n := range nodes {
		p.regions[n.Region] = append(p.regions[n.Region], n)
	}
	if len(nodes) > 0 {
		p.own = slices.MinFunc(nodes, func(a, b *Node) int { return cmp.Compare(s.distance(a), s.distance(b)) }).Region
	}
	return p
}

// distance ranks a node by its round trip from this node. This node ranks first, and unmeasured nodes rank last.
func (s *Server) distance(n *Node) time.Duration {
	switch {
	case n.Name == s.cfg.Node:
		return -1
	case n.RTT == 0:
		return math.MaxInt64
	}
	return n.RTT
}

// choice is the result of routing a client: a region, and the nodes that the answer may contain.
type choice struct {
	region string
	nodes  []*Node
	bits   int // prefix length of the client network that gets the same choice
	by     reason
	why    []string
}

// reason identifies the rule that chose a region. The values byOverride and byLearned double as indexes into Server.sources.
type reason uint8

const (
	byOverride reason = iota
	byLearned
	byLocation
	byAsked
	reasons
)

// String returns the reason's metric label.
func (r reason) String() string { return [...]string{"override", "learned", "location", "asked"}[r] }

// choose selects a region from p for the client at addr. If explain is set, it describes each step of the decision in c.why.
func (s *Server) choose(v *view, p pool, addr netip.Addr, explain bool) (c choice) {
	say := func(format string, args ...any) {
		if explain {
			c.why = append(c.why, fmt.Sprintf(format, args...))
		}
	}
	for i, source := range s.sources {
		region, length, why, ok := source.Nearest(addr)
		c.bits = max(c.bits, length)
		if !ok {
			continue
		}
		say("%s", why)
		if nodes := p.regions[region]; len(nodes) > 0 {
			c.region, c.nodes, c.by = region, nodes, reason(i)
			return c
		}
		say("no node of region %s is ready", region)
	}
	if s.cfg.Locations != nil {
		region, km, length, ok := s.cfg.Locations.nearest(addr, v.places, p.regions)
		c.bits = max(c.bits, length)
		if ok {
			say("--geo-db: region %s is nearest, %.0f km away", region, km)
			c.region, c.nodes, c.by = region, p.regions[region], byLocation
			return c
		}
	}
	c.region, c.nodes, c.by = p.own, p.regions[p.own], byAsked
	say("no other rule has chosen a ready region: region %s is nearest to %s, which received the query", p.own, s.cfg.Node)
	return c
}

// Route describes where DNS sends a client, and why.
type Route struct {
	Address netip.Addr
	Network netip.Prefix // all addresses in this network get the same route
	Region  string
	Nodes   []string // each DNS answer contains one of these nodes
	By      string   // the rule that chose Region: "override", "learned", "location" or "asked"
	Why     []string
}

// Explain returns the route of an address and the reasons for it.
func (s *Server) Explain(addr netip.Addr) Route {
	v := s.view()
	p := v.all
	if addr.Is4() {
		p = v.ipv4
	}
	c := s.choose(v, p, addr, true)
	r := Route{Address: addr, Region: c.region, By: c.by.String(), Why: c.why, Nodes: []string{}}
	r.Network, _ = addr.Prefix(min(c.bits, addr.BitLen()))
	for _, n := range c.nodes {
		r.Nodes = append(r.Nodes, n.Name)
	}
	if v.ready == 0 {
		r.Why = append(r.Why, "no node is ready, so every live one may be in an answer")
	}
	return r
}
