package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/dns"
	"github.com/trunkline-edge/trunkline/dns/nearest"
	"github.com/trunkline-edge/trunkline/placement"
)

// prober learns the client URLs of the other nodes, and which of them respond. It also publishes this node's round trips.
type prober struct{ *node }

func (p prober) run(ctx context.Context) error {
	log := nearest.Log{Map: p.rtts}
	var published, queries uint64
	for tick := time.Tick(dns.ProbeInterval); ; {
		var nodes []nearest.Node
		for _, m := range p.publicNodes() {
			nodes = append(nodes, nearest.Node{Name: m.Name, Region: m.Region, RTT: m.RTT, Ready: m.Ready})
		}
		p.rtts.SetNodes(nodes)
		if head := log.Seen(log.Origin()); head != published {
			published = head
			p.rttTopic.Publish()
		}
		if p.dns != nil && p.dns.Queries() != queries {
			queries = p.dns.Queries()
			p.peers.MarkUsed()
		}
		p.probeAll(ctx)
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
	}
}

func (p prober) probeAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, dns.ProbeInterval)
	defer cancel()
	leases, nameServer := p.cluster.Nodes().Leases(), p.dns != nil
	var peers []dns.Peer
	for name, l := range leases {
		if name == p.cfg.NodeID {
			continue
		}
		if peers = append(peers, dns.Peer{Name: name, Region: l.Region, Start: uint64(l.ID)}); isPolled(l) {
			p.peers.MarkUsed() // only a probe fetches that node's measurements
		}
	}
	slices.SortFunc(peers, func(a, b dns.Peer) int { return strings.Compare(a.Name, b.Name) })
	var probes sync.WaitGroup
	for _, peer := range p.peers.StartProbes(peers, nameServer, int(leases[p.cfg.NodeID].Number)) {
		probes.Go(func() {
			if err := p.probe(ctx, peer, leases[peer.Name]); err != nil {
				p.log.Debug("failed to probe a peer", "peer", peer.Name, "err", err)
			}
		})
	}
	probes.Wait()
}

func (p prober) probe(ctx context.Context, peer dns.Peer, lease placement.Lease) error {
	request, fetch := nearest.EmptyPollRequest(), isPolled(lease)
	if fetch {
		request = p.rtts.PollRequest(peer.Name)
	}
	report, err := p.cluster.Call(ctx, lease.ID, methodRTTs, request)
	if err != nil {
		return err
	}
	url, measurements, ok := bytes.Cut(report, []byte("\n"))
	if !ok {
		return errors.New("parse round-trip report: missing newline after the client URL")
	}
	if len(url) > maxClientURLBytes {
		return fmt.Errorf("parse round-trip report: client URL has %d bytes, limit is %d", len(url), maxClientURLBytes)
	}
	if p.peers.RecordResponse(peer, string(url)); !fetch {
		return nil
	}
	return p.rtts.Merge(peer.Name, measurements)
}
