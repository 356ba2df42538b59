package faultnet

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/netsim"
)

// Network is a simulated IPv4 network that can delay and drop packets. Its hosts have addresses in 10.77.0.0/16.
type Network struct {
	Hosts []*Host

	links  map[[2]*Host]*link // keyed by sender and receiver
	routes sync.Map           // maps netip.Addr to *Host
}

type link struct {
	*netsim.Link
	reset atomic.Bool

	maxPacket, bytesPerSecond atomic.Int64 // 0 means unlimited
	busyUntil                 time.Time    // owned by the sender's forward loop
	overLimit                 atomic.Int64 // packets that the two limits have dropped
}

// maxBacklog is the longest time that a packet waits for a link with a limited rate.
const maxBacklog = 100 * time.Millisecond

// admit applies the link's limits to a packet. It returns the time at which the packet has passed, or false to drop it.
func (l *link) admit(size int64) (passed time.Time, ok bool) {
	limit, rate := l.maxPacket.Load(), l.bytesPerSecond.Load()
	if limit > 0 && size > limit || time.Until(l.busyUntil) > maxBacklog {
		l.overLimit.Add(1)
		return passed, false
	}
	if rate > 0 {
		l.busyUntil = time.Now().Add(max(0, time.Until(l.busyUntil)) + time.Duration(size*int64(time.Second)/rate))
	}
	return l.busyUntil, true
}

// New creates a network of hosts, each given as "name" or "name:region". The seed determines which packets are lost.
func New(t testing.TB, seed uint64, hosts ...string) *Network {
	t.Helper()
	n := &Network{links: map[[2]*Host]*link{}}
	var readers sync.WaitGroup
	t.Cleanup(readers.Wait)
	for i, text := range hosts {
		h := &Host{t: t, network: n, Addr: netip.AddrFrom4([4]byte{10, 77, 0, byte(i + 1)})}
		h.Name, h.Region, _ = strings.Cut(text, ":")
		h.create()
		n.Hosts = append(n.Hosts, h)
	}
	for _, from := range n.Hosts {
		for _, to := range n.Hosts {
			n.links[[2]*Host{from, to}] = &link{Link: netsim.NewLink(seed + uint64(len(n.links)))}
		}
	}
	for _, h := range n.Hosts {
		readers.Go(func() { n.forward(h) })
	}
	return n
}

// forward routes the IPv4 packets that a host sends, until the host's TUN device is closed.
func (n *Network) forward(from *Host) {
	buf := make([]byte, 64<<10)
	for {
		size, err := from.tun.Read(buf)
		if err != nil {
			return
		}
		if size < ipHeader || buf[0]>>4 != 4 {
			continue
		}
		to := n.hostAt(netip.AddrFrom4([4]byte(buf[16:20])))
		if to == nil {
			continue
		}
		packet, link := bytes.Clone(buf[:size]), n.links[[2]*Host{from, to}]
		if link.reset.Load() && isResettableTCP(packet) {
			toSender, toReceiver := resetPackets(packet)
			_, _ = from.tun.Write(toSender)
			_, _ = to.tun.Write(toReceiver)
			continue
		}
		if passed, ok := link.admit(int64(size)); ok {
			link.Send(func() {
				time.Sleep(time.Until(passed))
				_, _ = to.tun.Write(packet)
			})
		}
	}
}

func (n *Network) hostAt(addr netip.Addr) *Host {
	found, _ := n.routes.Load(addr)
	h, _ := found.(*Host)
	return h
}

// Host returns the named host, which must exist.
func (n *Network) Host(name string) *Host {
	return n.Hosts[slices.IndexFunc(n.Hosts, func(h *Host) bool { return h.Name == name })]
}

// SetPaths sets the delay and loss of every link.
func (n *Network) SetPaths(path func(from, to *Host) netsim.Path) {
	for pair, l := range n.links {
		l.SetPath(path(pair[0], pair[1]))
	}
}

// Cut drops all packets between h and each host in others, in both directions, until Heal is called.
func (n *Network) Cut(h *Host, others ...*Host) {
	for _, other := range others {
		n.links[[2]*Host{h, other}].SetCut(true)
		n.links[[2]*Host{other, h}].SetCut(true)
	}
}

// CutOneWay drops all packets from one host to another, until Heal is called.
func (n *Network) CutOneWay(from, to *Host) { n.links[[2]*Host{from, to}].SetCut(true) }

// LimitPacketSize silently drops larger packets between a and b, until Heal is called.
func (n *Network) LimitPacketSize(a, b *Host, size int64) {
	n.links[[2]*Host{a, b}].maxPacket.Store(size)
	n.links[[2]*Host{b, a}].maxPacket.Store(size)
}

// LimitRate limits the bandwidth from one host to another, until Heal is called.
func (n *Network) LimitRate(from, to *Host, bytesPerSecond int64) {
	n.links[[2]*Host{from, to}].bytesPerSecond.Store(bytesPerSecond)
}

// Reset aborts active TCP connections between a and b. Until Heal is called, each TCP packet triggers an RST to both hosts.
func (n *Network) Reset(a, b *Host) {
	n.links[[2]*Host{a, b}].reset.Store(true)
	n.links[[2]*Host{b, a}].reset.Store(true)
}

// Heal undoes all cuts, resets and limits. The delay and loss from SetPaths stay in effect.
func (n *Network) Heal() {
	for _, l := range n.links {
		l.SetCut(false)
		l.reset.Store(false)
		l.maxPacket.Store(0)
		l.bytesPerSecond.Store(0)
	}
}

// Dropped returns the total number of packets dropped on all links.
func (n *Network) Dropped() (packets int) {
	for _, l := range n.links {
		packets += l.Dropped() + int(l.overLimit.Load())
	}
	return packets
}
