package main

import (
	"context"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
)

// healthTimeout limits the wait for an overloaded node's status and metrics.
const healthTimeout = 20 * time.Second

// nodeHealth holds a node's lease ID, whether it holds that lease, its Raft term, and its counts of failed renewals and won elections.
type nodeHealth struct {
	leaseID        uint64 // changes when the node rejoins the cluster after the end of its lease
	leaseHeld      bool
	failedRenewals int
	term           int
	electionsWon   int
}

func readHealth(ctx context.Context, n *subprocess.Dev) (nodeHealth, error) {
	operator, err := admin.NewClient(n.Admin, "", nil)
	if err != nil {
		return nodeHealth{}, err
	}
	status, err := operator.Status(ctx)
	if err != nil {
		return nodeHealth{}, err
	}

	metrics, err := subprocess.Get(ctx, "http://"+n.Admin+"/metrics")
	value := func(name string) float64 { return numberAfter(metrics, "\ntrunkline_"+name+" ") }
	return nodeHealth{
		leaseID:        status.LeaseID,
		leaseHeld:      value("lease_seconds_left") > 0,
		failedRenewals: int(value("lease_renewals_failed_total")),
		term:           int(value("raft_term")),
		electionsWon:   int(value("leader_failovers_total") + value("raft_watchdog_transfers_total")),
	}, err
}

// health reads the state of the lease and of elections from every node except the killed one, and fails if any does not answer in time.
func (m *crowdMeasurement) health(ctx context.Context) (map[*subprocess.Dev]nodeHealth, error) {
	all := map[*subprocess.Dev]nodeHealth{}
	for _, n := range m.nodes {
		if n == m.killed {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, healthTimeout)
		h, err := readHealth(ctx, n)
		cancel()
		if err != nil {
			return nil, fmt.Errorf("read the lease and the term of the node at %s: %w", n.Node, err)
		}
		all[n] = h
	}
	return all, nil
}

// addHealth reports the elections, failed lease renewals and lost leases between two readings. A lost lease fails the benchmark, and so
// does any election, except the one that replaces a killed leader.
func (r *crowdResult) addHealth(before, after map[*subprocess.Dev]nodeHealth, leaderKilled bool) {
	var elections, won, lost, failedRenewals int
	for n, now := range after {
		elections = max(elections, now.term-before[n].term)
		won += max(now.electionsWon-before[n].electionsWon, 0)
		failedRenewals += max(now.failedRenewals-before[n].failedRenewals, 0)
		if now.leaseID != before[n].leaseID || !now.leaseHeld {
			lost++
		}
	}

	unexpected := elections
	if leaderKilled {
		unexpected = max(won-1, 0) // split votes can make one succession take several terms
	}

	r.add("after set-up: elections", float64(elections))
	r.expectNone("after set-up: unexpected elections", unexpected)
	r.add("after set-up: failed lease renewals", float64(failedRenewals))
	r.expectNone("after set-up: living nodes that lost their lease", lost)
}
