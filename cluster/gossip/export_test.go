package gossip

import "github.com/hashicorp/memberlist"

// Tests that use the simulated network are in package gossip_test, because clustertest imports this package.

const (
	KeySize       = keySize
	MaxName       = maxName
	MaxPacket     = maxPacket
	MaxStream     = maxStream
	MaxStreams    = maxStreams
	GoneRetention = goneRetention
)

var (
	AppendLoads = appendLoads
	EncodeMeta  = Meta.encode
)

func (g *Gossip) MemberlistConfig() *memberlist.Config { return g.memberlistConfig() }

func (g *Gossip) InboundStreams() int {
	g.transport.mu.Lock()
	defer g.transport.mu.Unlock()
	return len(g.transport.inbound)
}
