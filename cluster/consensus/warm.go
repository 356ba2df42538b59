package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// keepVotersConnected pings each other voter at the interval Timing.Ping while this replica votes, until ctx ends. That keeps a working
// connection in raft's pool. Between distant voters, the handshakes would otherwise take most of the time of an election or a transfer.
func (r *Replica) keepVotersConnected(ctx context.Context) {
	for tick := time.Tick(r.cfg.Timing.Ping); chans.Wait(ctx, tick); { // without an interval, there is no tick
		// An election may be near. A ping would occupy the connection, and the pre-vote would have to dial another.
		if r.cfg.Now().Sub(r.LastContact()) > r.cfg.Timing.Heartbeat/2 {
			continue
		}

		var pings sync.WaitGroup
		for _, s := range r.Servers() {
			if s.Voter && s.ID != r.cfg.ID && r.isVoter(raft.ServerID(r.cfg.ID)) {
				pings.Go(func() { r.trans.ping(s.ID) })
			}
		}
		pings.Wait()
	}
}

// ping tests the connection to a replica with an empty request of term 0, which every replica answers and ignores. Raft's transport
// discards a connection that fails.
func (t *transport) ping(to string) {
	request := &raft.AppendEntriesRequest{RPCHeader: t.header()}
	_ = t.NetworkTransport.AppendEntries(raft.ServerID(to), raft.ServerAddress(to), request, &raft.AppendEntriesResponse{})
}
