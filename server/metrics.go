package server

import (
	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/metrics"
	"github.com/trunkline-edge/trunkline/internal/osfile"
	"github.com/trunkline-edge/trunkline/server/adminapi"
)

// collectMetrics emits the metrics of all components.
func (n *node) collectMetrics(emit admin.Emit) {
	n.cluster.Collect(emit)
	n.logins.Collect(emit)
	n.certs.Collect(emit)
	metrics.Collect(emit, &metrics.Node{Draining: n.mark.IsSet(), ClockOffset: n.cluster.Clock().Offset})
	if free, size, err := osfile.Space(n.cfg.DataDir); err == nil { // fails without a data directory
		metrics.Collect(emit, &metrics.DataDir{Free: free, Size: size})
	}
	if n.otlp != nil {
		n.otlp.Collect(emit)
	}
	if n.joined.Load() == nil {
		return
	}
	used, cuts := n.memory.Used()
	metrics.Collect(emit, &metrics.Buffers{Used: used, Cuts: cuts})
	for _, part := range []interface{ Collect(admin.Emit) }{n.tokens, n.providers, n.router, n.client, n.endpoints, n.tunnels, n.regions.RTTs} {
		part.Collect(emit)
	}
	if n.udp != nil {
		n.udp.Collect(emit)
	}
	if n.quic != nil {
		n.quic.Collect(emit)
	}
	if n.dns != nil {
		n.dns.Collect(emit)
	}
	n.collectLinks(emit)
	// Metrics per app come last, so that the limit on series never omits those of the node.
	if n.checkClusterReady() == nil { // an autoscaler must not act on a stale table
		n.scaling.Collect(emit)
	}
	n.webhooks.Collect(emit)
	if n.usage != nil {
		n.usage.Collect(emit)
	}
}

func (n *node) collectLinks(emit admin.Emit) {
	seen := make(map[string]bool)
	for _, l := range adminapi.Links(n.cluster, n.router) {
		if seen[l.Peer] {
			continue // a restarted peer briefly has two leases
		}
		seen[l.Peer] = true
		metrics.Collect(emit, &metrics.LinkToPeer{Connected: l.Connected, Relayed: l.Via != ""}, "peer", l.Peer)
	}
}
