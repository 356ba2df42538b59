package server

import (
	"context"
	"path/filepath"
	"time"

	"github.com/trunkline-edge/trunkline/server/mesh"
	"github.com/trunkline-edge/trunkline/server/usage"
)

// startUsage starts the recorder before the components that feed it, so that it stops after them.
func (n *node) startUsage(p *dataPlane) (err error) {
	s := n.cfg
	if s.Usage == "off" {
		return nil
	}
	cfg := usage.Config{
		MaxBytes: int64(s.UsageSize), Node: s.NodeID, Region: s.Region, Key: n.cluster.MACKey(), Now: time.Now, Log: n.log,
		Backends: n.usageBackends, Spread: n.spread, IsListed: n.cluster.Table().IsListed,
		Peers: func() []usage.Peer { return mesh.UsagePeers(n.cluster) },
	}
	if s.DataDir != "" {
		cfg.Path = filepath.Join(s.DataDir, "usage.db")
	}
	if p.usage, err = usage.Open(cfg); err == nil {
		n.components.start(context.Background(), "usage", p.usage.Run)
	}
	return err
}

func (n *node) usageBackends() (backends []usage.Backend) {
	p := n.joined.Load()
	if p == nil {
		return nil
	}
	for _, b := range n.cluster.Table().AllBackends() {
		a := p.router.Attachment(b.ID)
		backends = append(backends, usage.Backend{
			App: b.App, Name: b.BackendName, Sessions: a.Sessions, Attached: a.Connected, Rooms: b.Rows, Queued: a.Queued, RTT: a.RTT,
		})
	}
	return backends
}
