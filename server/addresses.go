package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/internal/network/ipv6"
)

// defaultNodePort is used for --join addresses that omit the port.
const defaultNodePort = "7947"

// splitHost splits HOST[:PORT] into its host and port, and fails if either is invalid. It returns an empty port if the port is omitted.
func splitHost(text string) (host, port string, err error) {
	host = ipv6.Unbracket(text)
	if _, parseErr := netip.ParseAddr(host); parseErr != nil {
		if h, p, splitErr := net.SplitHostPort(text); splitErr == nil {
			host, port = h, p
			if n, err := strconv.ParseUint(p, 10, 16); err != nil || n == 0 {
				return "", "", fmt.Errorf("invalid port %.64q: must be between 1 and 65535", p)
			}
		}
	}
	if _, err := netip.ParseAddr(host); err != nil && !hostNamePattern.MatchString(host) {
		return "", "", fmt.Errorf("invalid address %.64q: use HOST, HOST:PORT or [IPV6]:PORT", text)
	}
	return host, port, nil
}

// parseJoin returns the invite in --join, if any, and the addresses to dial: the invite's, and then the others, with defaultNodePort where
// they have no port. It refuses two invites, and a port that this node uses for something other than --node-addr. Host names stay
// unresolved, so that each join attempt uses current DNS records.
func (s *Config) parseJoin() (invite *trust.Invite, addrs []string, err error) {
	for _, join := range s.Join {
		if trust.IsInvite(join) {
			if invite != nil {
				return nil, nil, errors.New("cannot use two invites; pass only one")
			}
			if invite, err = trust.ParseInvite(join); err != nil {
				return nil, nil, err
			}
			addrs = slices.Concat(invite.Addrs, addrs)
			continue
		}

		host, port, err := splitHost(join)
		if err != nil {
			return nil, nil, err
		}
		for _, l := range s.listenFlags() {
			if l.tcp != "node" && port != "" && portOf(l.addr) == port {
				return nil, nil, fmt.Errorf("port %s belongs to %s; use the --node-addr port (default %s)", port, l.flag, defaultNodePort)
			}
		}
		addrs = append(addrs, net.JoinHostPort(host, cmp.Or(port, defaultNodePort)))
	}
	return invite, addrs, nil
}

// parseNetworks returns the IP prefixes for a flag's list of CIDRs and keywords: "private" for the private ranges, "all" for every
// address, and "none" for nothing. It fails for any other text, with an error that names the flag.
func parseNetworks(flag string, list []string) ([]netip.Prefix, error) {
	var out []netip.Prefix
	for _, text := range list {
		switch text {
		case "private":
			out = append(out, edge.PrivateRanges()...)
		case "all":
			out = append(out, netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0"))
		case "none":
		default:
			p, err := netip.ParsePrefix(text)
			if err != nil {
				return nil, fmt.Errorf("invalid %s %q: use 'private', 'all', 'none' or a CIDR such as 10.0.0.0/8", flag, text)
			}
			out = append(out, p.Masked())
		}
	}
	return out, nil
}

// publicAddrs returns the IPv4 and the IPv6 address in --public-addr, which defaults to the node's advertised IP address. It fails for an
// invalid address, or for two of one family.
func (s *Config) publicAddrs(advertised string) (v4, v6 netip.Addr, err error) {
	list := s.PublicAddr
	if at, err := netip.ParseAddrPort(advertised); err == nil && len(list) == 0 {
		list = []string{at.Addr().WithZone("").String()}
	}

	for _, text := range list {
		addr, err := netip.ParseAddr(ipv6.Unbracket(text))
		addr = addr.Unmap()
		slot := &v6
		if addr.Is4() {
			slot = &v4
		}

		switch {
		case err != nil || addr.IsUnspecified() || addr.Zone() != "":
			return v4, v6, fmt.Errorf("invalid --public-addr %.64q: use an IP address that clients can reach", text)
		case slot.IsValid():
			return v4, v6, fmt.Errorf("invalid --public-addr %.64q: use at most one IPv4 and one IPv6 address", text)
		}
		*slot = addr
	}
	return v4, v6, nil
}

// advertisedAddrs returns the gossip and node addresses that other nodes should dial. By default they are the listeners' bound addresses,
// with a local address in place of a wildcard. --advertise-addr replaces the host with its resolved IP address. If that flag has a port,
// it is the gossip port, and the node port is the next one.
func (s *Config) advertisedAddrs(ctx context.Context, boundGossip, boundNode string) (gossip, node string, err error) {
	if s.AdvertiseAddr == "" {
		interfaces, err := machineInterfaces()
		local := advertisableAddrs(interfaces, cluster.ReachedAddr(s.DataDir))
		return dialableAddr(boundGossip, local), dialableAddr(boundNode, local), err
	}

	host, port, _ := splitHost(s.AdvertiseAddr) // validated by Check
	// Resolve the host now, because gossip can advertise only IP addresses.
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return "", "", fmt.Errorf("resolve --advertise-addr: %w", err)
	}
	host = preferredAddr(addrs).String()

	gossipPort, nodePort := portOf(boundGossip), portOf(boundNode)
	if n, _ := strconv.Atoi(port); n > 0 {
		gossipPort, nodePort = port, strconv.Itoa(n+1)
	}
	return net.JoinHostPort(host, gossipPort), net.JoinHostPort(host, nodePort), nil
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

func machineAddrs() (addrs []netip.Addr, err error) {
	interfaces, err := machineInterfaces()
	for _, each := range interfaces {
		addrs = append(addrs, each.addr)
	}
	return addrs, err
}

// interfaceAddr is an IP address of this machine, with the name of its network interface.
type interfaceAddr struct {
	name string
	addr netip.Addr
}

func machineInterfaces() ([]interfaceAddr, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}

	var out []interfaceAddr
	for _, each := range interfaces {
		addrs, err := each.Addrs()
		if err != nil {
			return nil, fmt.Errorf("list the addresses of %s: %w", each.Name, err)
		}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				out = append(out, interfaceAddr{each.Name, p.Addr()})
			}
		}
	}
	return out, nil
}

// localBridge matches the interfaces of Docker, Podman, CNI, libvirt, LXC, LXD and Incus. Other machines cannot reach their addresses.
var localBridge = regexp.MustCompile(`^(docker_gwbridge|br-[0-9a-f]{12}|(docker|podman|cni-podman|cni|virbr|lxcbr|lxdbr|incusbr)\d+)$`)

// advertisableAddrs returns the addresses from which a node without --advertise-addr chooses. It keeps the one at which a peer has
// reached it, so that a new interface changes nothing. Otherwise it omits local bridges, unless the machine has no other network.
func advertisableAddrs(interfaces []interfaceAddr, reached string) []netip.Addr {
	previous, _ := netip.ParseAddrPort(reached)
	var all, external []netip.Addr
	for _, each := range interfaces {
		all = append(all, each.addr)
		if !each.addr.IsGlobalUnicast() {
			continue
		}
		if each.addr == previous.Addr() {
			return []netip.Addr{each.addr}
		}
		if !localBridge.MatchString(each.name) {
			external = append(external, each.addr)
		}
	}

	if len(external) == 0 {
		return all
	}
	return external
}

// dialableAddr returns address with a wildcard host, such as 0.0.0.0, replaced by the preferred one in local. It changes no other address.
func dialableAddr(address string, local []netip.Addr) string {
	ap, err := netip.ParseAddrPort(address)
	if err != nil || !ap.Addr().IsUnspecified() || len(local) == 0 {
		return address
	}
	return netip.AddrPortFrom(preferredAddr(local), ap.Port()).String()
}

// preferredAddr returns the address that other nodes can most likely reach. The order of preference is private, public,
// loopback. Within each class, IPv4 comes before IPv6.
func preferredAddr(addrs []netip.Addr) netip.Addr {
	rank := func(a netip.Addr) int {
		n := 0
		switch {
		case a.IsPrivate():
		case a.IsGlobalUnicast():
			n = 2
		case a.IsLoopback():
			n = 4
		default:
			n = 6 // link-local addresses are unusable without a zone
		}
		if !a.Is4() {
			n++
		}
		return n
	}

	return slices.MinFunc(addrs, func(a, b netip.Addr) int { return rank(a.Unmap()) - rank(b.Unmap()) }).Unmap()
}

// regionURL returns the client URL for the node's region. That is --public-url if it is set, with the region's name in front of its host
// if the host is the --dns-zone itself. Otherwise the URL has the given port. Its host is then REGION.ZONE with --dns-zone, or else the
// first --public-addr, or else the host of nodeAddr.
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
		host = ipv6.Unbracket(s.PublicAddr[0])
	}
	host = ipv6.WithoutZone(host)

	if secure {
		return "https://" + net.JoinHostPort(host, port)
	}
	return "http://" + net.JoinHostPort(host, port)
}
