package cluster

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// This file lets the leases run during an election. An earlier leader has granted a renewal only after a majority of the voters had
// heard from it again. So if a majority has not heard from any earlier leader for some time, no renewal has arrived in that time.

// answerSilence tells the leader of a term for how long this node has not heard from an earlier leader.
func (l *Leader) answerSilence(_ context.Context, _ nodeport.Peer, term uint64) (time.Duration, error) {
	if r := l.replica(); r != nil {
		if silence, final := r.SilenceBefore(term); final {
			return silence, nil
		}
	}
	return 0, rpcErrorf(codeUnavailable, "this node has not reached term %d", term)
}

// overlapElection credits the time since the last contact of the voters to the leases that this term has inherited. servers is the
// configuration with which the term has begun. Without a majority of answers, as from voters of release 0.5.0, nothing is credited.
func (l *Leader) overlapElection(ctx context.Context, term uint64, servers []consensus.Server) {
	times := l.state.times()
	ctx, cancel := context.WithTimeout(ctx, times.Lease)
	defer cancel()
	contacts, voters := make(chan time.Time, len(servers)), 0
	for _, s := range servers {
		if s.Voter {
			voters++
			go l.askForContact(ctx, nodeOf(s.ID), term, contacts)
		}
	}
	if latest, ok := latestOfMajority(ctx, contacts, voters); ok {
		l.granter.CountFrom(term, latest, times.FailOver)
	}
}

// latestOfMajority returns the latest of the first contacts that make a majority of the voters. It reports false if ctx ends first.
func latestOfMajority(ctx context.Context, contacts <-chan time.Time, voters int) (latest time.Time, ok bool) {
	for range voters/2 + 1 {
		select {
		case contact := <-contacts:
			if contact.After(latest) {
				latest = contact
			}
		case <-ctx.Done():
			return time.Time{}, false
		}
	}
	return latest, true
}

// askForContact sends a voter's last contact with an earlier leader to contacts, unless ctx ends first. The time on this node's clock
// is late by the answer's way, which is safe.
func (l *Leader) askForContact(ctx context.Context, node string, term uint64, contacts chan<- time.Time) {
	ask := func() (time.Duration, error) {
		if node == l.cfg.NodeID {
			return l.answerSilence(ctx, nodeport.Peer{}, term)
		}
		return methodSilence.Call(ctx, l.roster.client, l.roster.addrOf(node), node, term)
	}
	silence, err := ask()
	for codeOf(err) == codeUnavailable && chans.Sleep(ctx, retryInterval) {
		silence, err = ask()
	}
	if err == nil {
		contacts <- l.cfg.Now().Add(-silence)
	}
}
