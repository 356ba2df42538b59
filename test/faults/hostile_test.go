//go:build e2e

package faults

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

var (
	methodStatus  = rpc.Raw{Name: "status"}
	methodPropose = rpc.Raw{Name: "propose"}
	methodRenew   = rpc.Raw{Name: "renew"}
	methodJoin    = rpc.Raw{Name: "join", Join: true}
	methodRemove  = rpc.Raw{Name: "remove"}
)

func isRPCError(err error) bool { return errors.As(err, new(*rpc.Error)) }

// proposalRejected reports whether response is the rejection of a single proposal. Such a response starts with the batch
// size (1) and the rejection status (6).
func proposalRejected(response []byte) bool { return bytes.HasPrefix(response, []byte{1, 6}) }

// An attacker has stolen the key of a non-voter. The cluster must reject forged proposals and attempts to impersonate other
// nodes, and must keep working.
func TestStolenKeyCannotImpersonateOrForge(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		w.stopWorkload()
		extra := w.Add("n4", "eu").Start() // the fourth node is a non-voter
		extra.WaitJoined()
		w.workload = newWorkload(w)
		before := w.leases()
		h := newImpostor(w.t, w.Cluster, "n4")
		leader := w.Leader()
		victim := w.nodesExcept(leader)[0]
		if victim == extra {
			victim = w.nodesExcept(leader)[1]
		}
		if _, _, err := h.propose(leader, noOpBatch()[:1]); err != nil {
			w.t.Fatalf("a valid proposal failed, so the attacks would prove nothing: %v", err)
		}
		for name, attack := range h.impersonations(before, victim) {
			for _, to := range []*clustertest.Node{leader, victim} {
				if answer, err := h.call(to, attack.method, attack.body); !isRPCError(err) && !(attack.method.Name == methodPropose.Name && proposalRejected(answer)) {
					w.t.Errorf("%s, at the leader %v: %v", name, to == leader, err)
				}
			}
		}
		for name, body := range forgedProposals(w.Rand) {
			if answer, err := h.call(leader, methodPropose, body); !isRPCError(err) && !proposalRejected(answer) {
				w.t.Errorf("%s: %v", name, err)
			}
		}
		h.sendCorrupted(w, leader)
		for _, p := range leader.Get().Peers() {
			if p.Node == "n4" && p.Voter {
				w.t.Error("n4 became a voter")
			}
		}
		w.waitAcks(50)
		w.checkLeasesKept(before, w.All()...)
	})
}

type attack struct {
	method rpc.Raw
	body   []byte
}

// impersonations returns requests that every node must reject. Most of them try to act on behalf of victim.
func (h *impostor) impersonations(leases map[string]wire.LeaseID, victim *clustertest.Node) map[string]attack {
	lease := uint64(leases[victim.Name])
	server := victim.Get().OwnStatus().Server
	open := &placement.OpenLease{NodeID: victim.Name, NodeAddr: "10.9.9.4:7947", Key: [32]byte{1}, Level: 1}
	mine := &placement.OpenLease{NodeID: h.nodeID, NodeAddr: "10.9.9.4:7947", Key: [32]byte{1}, Level: 1}
	put := &placement.PutKey{ID: "k", Lease: leases[victim.Name]}
	ask := func(q placement.Request, cmds ...placement.Command) attack {
		var b []byte
		for _, cmd := range cmds {
			b = placement.AppendCommand(b, cmd)
		}
		return attack{methodPropose, encodeProposal(q, b)}
	}
	return map[string]attack{
		"renewing another's lease":           {methodRenew, fmt.Appendf(nil, `{"lease":%d,"applied":1,"server":%q}`, lease, server)},
		"joining as another's replica":       {methodJoin, fmt.Appendf(nil, `{"server":%q,"node_addr":"10.9.9.4:7947"}`, server)},
		"leaving for another":                {methodRemove, fmt.Appendf(nil, `{"mode":1,"lease":%d,"node":%q}`, lease, victim.Name)},
		"opening another's lease":            ask(placement.Request{}, open),
		"opening one with another key":       ask(placement.Request{}, mine),
		"opening another's behind one's own": ask(placement.Request{}, put, open),
		"a request of another's lease":       ask(placement.Request{Lease: leases[victim.Name], Counter: 1 << 40}, put),
		"an unknown method":                  {rpc.Raw{Name: "unknown"}, nil},
	}
}

func forgedProposals(r *rand.Rand) map[string][]byte {
	one := placement.AppendCommand(nil, &placement.Confirm{App: app, Room: 1, Epoch: 1})
	long := make([]byte, 0, 300<<10)
	for len(long) < 300<<10 {
		long = append(long, one...)
	}
	request := placement.AppendCommand(nil, &placement.Request{Lease: 1, Counter: 1})
	unknown := append([]byte{250}, one[1:]...)
	return map[string][]byte{
		"300 KiB of commands":      encodeProposal(placement.Request{}, long),
		"300 KiB of one command":   encodeProposal(placement.Request{}, append(one, make([]byte, 300<<10)...)),
		"an unknown command":       encodeProposal(placement.Request{}, unknown),
		"a truncated command":      encodeProposal(placement.Request{}, one[:len(one)-1]),
		"no command":               encodeProposal(placement.Request{}, nil),
		"a request among commands": encodeProposal(placement.Request{}, append(request, one...)),
		"a second formation":       encodeProposal(placement.Request{}, placement.AppendCommand(nil, &placement.Form{Generation: 1 << 20, Name: "x"})),
		"a new generation":         encodeProposal(placement.Request{}, placement.AppendCommand(nil, &placement.Recover{Generation: 1 << 20})),
		"too few proposals":        {255, 1, 3},
		"bytes":                    binary.BigEndian.AppendUint64(nil, r.Uint64()),
	}
}

// sendCorrupted sends randomly corrupted proposals. Some may happen to be valid, but the node must survive all of them.
func (h *impostor) sendCorrupted(w *scenario, to *clustertest.Node) {
	good := placement.AppendCommand(nil, &placement.Move{App: app, Room: 1, Expect: 1, To: 1})
	for range testenv.Scale(300, 5000) {
		b := append([]byte(nil), good...)
		for range 1 + w.Rand.IntN(4) {
			b[w.Rand.IntN(min(len(b), 30))] ^= byte(1 << w.Rand.IntN(8))
		}
		_, _ = h.call(to, methodPropose, encodeProposal(placement.Request{}, b[:1+w.Rand.IntN(len(b))]))
	}
}
