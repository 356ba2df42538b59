package faultnet

import (
	"context"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

// memoryDelay is the delay between two hosts of one data centre. Without it, nothing would ever be in flight when a fault begins.
const memoryDelay = 250 * time.Microsecond

// InMemory is like Open, but builds the network on package memnet, for a test in fake time. It needs no root, and no Close. Its hosts
// cannot run a command, have more than one address, dial UDP, or listen other than through their field Memory.
func InMemory(seed uint64, hosts ...string) *Network {
	memory := memnet.New(seed)
	n := &Network{lines: map[[2]*Host]line{}}
	for _, text := range hosts {
		h := n.addHost(text)
		h.Memory = memory.Host(h.Name, h.Addr.String())
	}
	for _, from := range n.Hosts {
		for _, to := range n.Hosts {
			n.lines[[2]*Host{from, to}] = memoryLine{memory.Line(from.Name, to.Name), from == to}
		}
	}
	n.SetPaths(func(_, _ *Host) netsim.Path { return netsim.Path{} })
	return n
}

type memoryLine struct {
	memnet.Line
	isLoopback bool // a host's traffic to itself meets no delay and no cut, as in a namespace
}

func (l memoryLine) SetPath(p netsim.Path) {
	if !l.isLoopback {
		p.Delay += memoryDelay
		l.Line.SetPath(p)
	}
}

func (l memoryLine) SetCut(cut bool) { l.Line.SetCut(cut && !l.isLoopback) }

func (h *Host) dialInMemory(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return h.Memory.Dial(ctx, address)
}
