package mesh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/dns"
	"github.com/trunkline-edge/trunkline/dns/nearest"
)

const maxClientURLBytes = 300

// Run learns the client URLs of the other nodes, and which of them respond. It also publishes this node's round trips. nameServer
// is nil if the node serves no zone.
func (r *Regions) Run(ctx context.Context, nameServer *dns.Server) error {
	log := nearest.Log{Map: r.RTTs}
	var published, queries uint64
	for tick := time.Tick(dns.ProbeInterval); ; {
		var nodes []nearest.Node
		for _, m := range r.Nodes() {
			nodes = append(nodes, nearest.Node{Name: m.Name, Region: m.Region, RTT: m.RTT, Ready: m.Ready})
		}
		r.RTTs.SetNodes(nodes)
		if head := log.Seen(log.Origin()); head != published {
			published = head
			r.rttTopic.Publish()
		}
		if nameServer != nil && nameServer.Queries() != queries {
			queries = nameServer.Queries()
			r.probed.MarkUsed()
		}
		r.probeAll(ctx, nameServer != nil)
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
	}
}

func (r *Regions) probeAll(ctx context.Context, nameServer bool) {
	ctx, cancel := context.WithTimeout(ctx, dns.ProbeInterval)
	defer cancel()
	var all []dns.Peer
	byName := map[string]peer{}
	for _, p := range otherNodes(r.cfg.Cluster) {
		all, byName[p.Node] = append(all, dns.Peer{Name: p.Node, Region: p.Region, Start: uint64(p.ID)}), p
		if p.polled {
			r.probed.MarkUsed() // only a probe fetches that node's measurements
		}
	}
	var probes sync.WaitGroup
	for _, due := range r.probed.StartProbes(all, nameServer, int(r.cfg.Cluster.Lease().Number)) {
		probes.Go(func() {
			if err := r.probe(ctx, due, byName[due.Name]); err != nil {
				r.cfg.Log.Debug("failed to probe a peer", "peer", due.Name, "err", err)
			}
		})
	}
	probes.Wait()
}

func (r *Regions) probe(ctx context.Context, due dns.Peer, p peer) error {
	request := nearest.EmptyPollRequest()
	if p.polled {
		request = r.RTTs.PollRequest(p.Node)
	}
	report, err := peers.Call(ctx, p.set, p.ID, MethodRTTs, request)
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
	if r.probed.RecordResponse(due, string(url)); !p.polled {
		return nil
	}
	return r.RTTs.Merge(p.Node, measurements)
}

// ServeProbe serves MethodRTTs. The response has this node's client URL on the first line, followed by new measurements.
func (r *Regions) ServeProbe(_ context.Context, _ nodeport.Peer, request []byte) ([]byte, error) {
	measurements, err := r.RTTs.ServePoll(request)
	return slices.Concat([]byte(r.cfg.ClientURL+"\n"), measurements), err
}
