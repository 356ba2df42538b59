package server

import (
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/osfile"
	"github.com/trunkline-edge/trunkline/server/adminapi"
)

// collectMetrics emits the metrics of all components. Each metric needs a help text in admin/help.go.
func (n *node) collectMetrics(emit admin.Emit) {
	n.cluster.Collect(emit)
	n.logins.Collect(emit)
	n.collectCertificates(emit)
	emit("draining", gauge(n.mark.IsSet()))
	emit("clock_offset_seconds", n.cluster.Clock().Offset.Seconds())
	if free, size, err := osfile.Space(n.cfg.DataDir); err == nil { // fails without a data directory
		emit("data_dir_free_bytes", float64(free))
		emit("data_dir_size_bytes", float64(size))
	}
	if n.otlp != nil {
		n.otlp.Collect(emit)
	}
	if n.joined.Load() == nil {
		return
	}
	used, cuts := n.memory.Used()
	emit("buffer_bytes", float64(used))
	emit("buffer_cuts_total", float64(cuts))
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

func (n *node) collectCertificates(emit admin.Emit) {
	if n.certs.Files != nil {
		n.certs.Files.Collect(emit)
	}
	if n.certs.ACME != nil {
		n.certs.ACME.Collect(emit)
	}
	// The expiry metric is labeled with each certificate's first domain name. If several certificates share that name,
	// report the earliest expiry.
	first, missing := map[string]time.Time{}, 0.0
	for _, c := range n.certs.Certificates() {
		missing += gauge(c.Expires.IsZero())
		if at, known := first[c.Names[0]]; !c.Expires.IsZero() && (!known || c.Expires.Before(at)) {
			first[c.Names[0]] = c.Expires
		}
	}
	emit("certificates_missing", missing)
	for name, at := range first {
		emit("certificate_expiry_timestamp_seconds", float64(at.Unix()), "name", name)
	}
}

func (n *node) collectLinks(emit admin.Emit) {
	seen := make(map[string]bool)
	for _, l := range adminapi.Links(n.cluster, n.router) {
		if seen[l.Peer] {
			continue // a restarted peer briefly has two leases
		}
		seen[l.Peer] = true
		emit("link_connected", gauge(l.Connected), "peer", l.Peer)
		emit("link_relayed", gauge(l.Via != ""), "peer", l.Peer)
	}
}

func gauge(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
