package faultnet

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Network is a simulated IPv4 network that can delay and drop packets. Its hosts have addresses in 10.77.0.0/16.
type Network struct {
	Hosts []*Host

	lines  map[[2]*Host]line // keyed by sender and receiver
	routes sync.Map          // maps netip.Addr to *Host

	forwarders sync.WaitGroup
}

// New is like Open, but closes the network when the test ends. It skips the test if this machine cannot make a network.
func New(t testing.TB, seed uint64, hosts ...string) *Network {
	t.Helper()
	n, err := Open(seed, hosts...)
	if err != nil {
		testenv.SkipOrFail(t, "%v", err)
	}
	t.Cleanup(n.Close)
	return n
}

// Open creates a network of hosts, each given as "name" or "name:region". The seed determines which packets are lost.
func Open(seed uint64, hosts ...string) (*Network, error) {
	n := &Network{lines: map[[2]*Host]line{}}
	for _, text := range hosts {
		if err := n.addHost(text).create(); err != nil {
			n.Close()
			return nil, err
		}
	}
	for _, from := range n.Hosts {
		for _, to := range n.Hosts {
			n.lines[[2]*Host{from, to}] = &link{Link: netsim.NewLink(seed + uint64(len(n.lines)))}
		}
	}
	for _, h := range n.Hosts {
		n.forwarders.Go(func() { n.forward(h) })
	}
	return n, nil
}

func (n *Network) addHost(text string) *Host {
	h := &Host{network: n, Addr: netip.AddrFrom4([4]byte{10, 77, 0, byte(len(n.Hosts) + 1)})}
	h.Name, h.Region, _ = strings.Cut(text, ":")
	n.Hosts = append(n.Hosts, h)
	return h
}

// Close removes the hosts. The caller must end their processes.
func (n *Network) Close() {
	for _, h := range n.Hosts {
		h.remove()
	}
	n.forwarders.Wait()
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
		packet := bytes.Clone(buf[:size])
		link := n.lines[[2]*Host{from, to}].(*link)
		if link.reset.Load() && isResettableTCP(packet) {
			toSender, toReceiver := resetPackets(packet)
			_, _ = from.tun.Write(toSender)
			_, _ = to.tun.Write(toReceiver)
			continue
		}
		if passed, ok := link.admit(int64(size)); ok {
			arrival := passed.Add(time.Duration(link.delay.Load()))
			link.Send(func() {
				time.Sleep(time.Until(arrival)) // the delay of the line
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
	for pair, l := range n.lines {
		l.SetPath(path(pair[0], pair[1]))
	}
}

// Cut drops all packets between h and each host in others, in both directions, until Heal is called.
func (n *Network) Cut(h *Host, others ...*Host) {
	for _, other := range others {
		n.lines[[2]*Host{h, other}].SetCut(true)
		n.lines[[2]*Host{other, h}].SetCut(true)
	}
}

// CutOneWay drops all packets from one host to another, until Heal is called.
func (n *Network) CutOneWay(from, to *Host) { n.lines[[2]*Host{from, to}].SetCut(true) }

// LimitPacketSize silently drops larger packets between a and b, until Heal is called.
func (n *Network) LimitPacketSize(a, b *Host, size int64) {
	n.lines[[2]*Host{a, b}].SetMaxPacket(size)
	n.lines[[2]*Host{b, a}].SetMaxPacket(size)
}

// LimitRate limits the bandwidth from one host to another, until Heal is called.
func (n *Network) LimitRate(from, to *Host, bytesPerSecond int64) {
	n.lines[[2]*Host{from, to}].SetRate(bytesPerSecond)
}

// Reset aborts active TCP connections between a and b. Until Heal is called, each TCP packet triggers an RST to both hosts.
func (n *Network) Reset(a, b *Host) {
	n.lines[[2]*Host{a, b}].SetReset(true)
	n.lines[[2]*Host{b, a}].SetReset(true)
}

// Heal undoes all cuts, resets and limits. The delay and loss from SetPaths stay in effect.
func (n *Network) Heal() {
	for _, l := range n.lines {
		l.SetCut(false)
		l.SetReset(false)
		l.SetMaxPacket(0)
		l.SetRate(0)
	}
}

// Dropped returns the total number of packets dropped on all links.
func (n *Network) Dropped() (packets int) {
	for _, l := range n.lines {
		packets += l.Dropped()
	}
	return packets
}
