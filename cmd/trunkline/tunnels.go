package main

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

// ownerTimeout is how long a listing waits for the owner node of a backend. That node may itself be waiting for a silent node.
const ownerTimeout = 5 * time.Second

// askOwnerNodes replaces each backend whose tunnel ends at another node with that node's report, because only the owner node knows the
// tunnel's state. It asks the nodes in parallel, and a backend stays as it is if its node does not answer within ownerTimeout.
func askOwnerNodes(ctx context.Context, client *admin.Client, app appID, backends []*admin.Backend) {
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()

	byNode := make(map[string][]*admin.Backend)
	for _, b := range backends {
		if b != nil && b.Elsewhere {
			byNode[b.NodeID] = append(byNode[b.NodeID], b)
		}
	}

	var requests sync.WaitGroup
	for node, owned := range byNode {
		requests.Go(func() {
			reports, _ := client.ForNode(node).Backends(ctx, app)
			for _, b := range owned {
				i := slices.IndexFunc(reports, func(report admin.Backend) bool { return report.ID == b.ID })
				if i >= 0 {
					*b = reports[i]
				}
			}
		})
	}
	requests.Wait()
}

// tunnelState returns a word for a backend's state, such as "up" or "draining". Call askOwnerNodes first, or it may be "unknown".
func tunnelState(b admin.Backend) string {
	switch {
	case b.OtherStore:
		return string(cmp.Or(b.StoreProblem, admin.StoreOther))
	case b.Health != "":
		return b.Health
	case b.Standby:
		return "standby"
	case b.Draining:
		return "draining"
	case b.Connected:
		return "up"
	case b.Elsewhere:
		return "unknown"
	}
	return "down"
}
