package server

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/server/drain"
)

// drainStepTimeout exceeds the sum of a step's timeouts.
const drainStepTimeout = 15 * time.Second

// drainNode passes one step of a drain to the named node.
func (n *node) drainNode(r *http.Request) (any, error) {
	var req admin.NodeDrainRequest
	if err := admin.Decode(r, &req); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), drainStepTimeout)
	defer cancel()
	name := strings.ToLower(r.PathValue("node"))
	lease, found := n.cluster.Nodes().Leases()[name]
	if !found {
		return nil, admin.NotFound.Errorf("no live node is named %.64q; see 'trunkline members'", name)
	}
	response, err := peers.Call(ctx, n.cluster.Nodes(), lease.ID, drain.Method, req)
	if err != nil {
		return nil, admin.Unreachable.Errorf("drain node %s: %v; run 'trunkline members' to check that the node is live and newer than 0.1.0", name, err)
	}
	if response.Refusal != "" {
		return nil, admin.Refused.Errorf("drain node %s: %s", name, response.Refusal)
	}
	return response.NodeDrain, nil
}
