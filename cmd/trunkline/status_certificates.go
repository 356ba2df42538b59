package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

// writeCertificateRows prints a row for each certificate, with its expiry and the last failed order that any node reports. If cluster is
// nil, only the failed orders in st count.
func writeCertificateRows(t io.Writer, st admin.Status, cluster *admin.ClusterStatus) {
	// Gather the statuses of this node and all others for their failed orders, because only the node that orders learns of a failure.
	nodes := []admin.NodeStatus{{NodeID: st.NodeID, FailedOrders: st.FailedOrders}}
	if cluster != nil {
		nodes = append(nodes, cluster.Nodes...)
	}

	for _, c := range st.Certificates {
		state := "none yet"
		if !c.Expires.IsZero() {
			state = "until " + c.Expires.UTC().Format(time.RFC3339)
		}

		if order, node := lastFailedOrder(nodes, c.Names); node != "" {
			state += fmt.Sprintf("; the last order failed (%s, %s): %s", node, order.At.UTC().Format(time.RFC3339), order.Error)
		} else if c.Expires.IsZero() {
			state += "; no node reports a failed order"
		}
		writeRow(t, "certificate", strings.Join(c.Names, " ")+": "+state)
	}
}

// lastFailedOrder returns the latest failed certificate order for any of the host names, and the node that reports it, or "" if none does.
func lastFailedOrder(nodes []admin.NodeStatus, names []string) (last admin.FailedOrder, node string) {
	for _, n := range nodes {
		for _, order := range n.FailedOrders {
			if slices.Contains(names, order.Name) && order.At.After(last.At) {
				last, node = order, n.NodeID
			}
		}
	}
	return last, node
}
