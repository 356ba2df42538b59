package bridge

import (
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file opens the links that players are likely to need: those to the backends of other regions. Within a region, a handshake
// takes too little time to be worth an idle connection.

// lanesLevel is the feature level from which a node knows the extra lanes of links, and quiet links.
const lanesLevel = 5

// aheadInterval is how often the node replaces links that were open ahead and have ended.
const aheadInterval = 10 * time.Second

// knowsLanes asks for the peer's own level, because the cluster's follows only an hour after an upgrade.
func (b *Bridge) knowsLanes(node wire.LeaseID) bool {
	peer, _ := b.env.Table.Lease(node)
	return peer.Level >= lanesLevel
}

func (b *Bridge) openAhead(entry *placement.Backend) {
	self, _ := b.env.Table.Lease(b.env.Node)
	peer, _ := b.env.Table.Lease(entry.Node)
	if entry.Gone || peer.Region == self.Region || !b.IsPeer(entry.Node) {
		return
	}
	b.Links.OpenAhead(entry.Node, entry.ID)
	if !b.IsPeer(entry.Node) { // NodesChanged may have missed the new link
		b.Links.End(entry.Node)
	}
}

func (b *Bridge) openAllAhead() {
	if time.Since(b.openedAhead) < aheadInterval {
		return
	}
	b.openedAhead = time.Now()
	for _, entry := range b.env.Table.AllBackends() {
		b.openAhead(&entry)
	}
}
