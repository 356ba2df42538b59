package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/trunkline-edge/trunkline/admin"
)

type leaderCommand struct {
	Prefer leaderPreferCommand `cmd:"" help:"Keep the leader in a region, while that has a healthy node."`
	Clear  leaderClearCommand  `cmd:"" help:"Prefer no region for the leader."`
}

type leaderPreferCommand struct {
	adminFlags
	outputFlags
	Region string `arg:"" help:"Region of at least one node. 'trunkline status' names the best one."`
}

func (c *leaderPreferCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	status, err := client.PreferLeaderRegion(ctx, c.Region)
	return c.printResult(w, status, err, func(t io.Writer) { writeRow(t, "preferred region", formatPreferredRegion(&status)) })
}

type leaderClearCommand struct {
	adminFlags
	outputFlags
}

func (c *leaderClearCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	status, err := client.ClearLeaderRegion(ctx)
	return c.printResult(w, status, err, func(t io.Writer) { writeRow(t, "preferred region", formatPreferredRegion(&status)) })
}

func formatPreferredRegion(c *admin.ClusterStatus) string {
	leads := func(n admin.NodeStatus) bool { return n.NodeID == c.Leader && n.Region == c.PreferredLeaderRegion }
	switch {
	case c.PreferredLeaderRegion == "":
		return "none"
	case slices.ContainsFunc(c.Nodes, leads):
		return c.PreferredLeaderRegion + " (has the leader)"
	}
	return c.PreferredLeaderRegion + " (gets the leader once one of its nodes has been healthy for a while)"
}

func writeLeaderRegionRows(t io.Writer, c *admin.ClusterStatus) {
	if c.PreferredLeaderRegion != "" {
		writeRow(t, "preferred region", formatPreferredRegion(c))
	}
	switch best := c.BestLeaderRegion; best {
	case "":
	case c.PreferredLeaderRegion:
		writeRow(t, "best region", best+" for the leader")
	default:
		writeRow(t, "best region", fmt.Sprintf("%s for the leader; to keep it there, run 'trunkline leader prefer %s'", best, best))
	}
}

// writeRegionTable writes a table of the round trips between each pair of regions. A last column has the time that a new room would take
// if the row's region had the leader. It writes nothing for an empty list.
func writeRegionTable(t io.Writer, regions []admin.Region) {
	if len(regions) == 0 {
		return
	}

	header := []any{"ROUND TRIP"}
	for _, to := range regions {
		header = append(header, to.Name)
	}
	writeRow(t, "")
	writeRow(t, append(header, "NEW ROOM IF IT LEADS")...)

	for _, from := range regions {
		row := []any{from.Name}
		for _, to := range regions {
			millis, known := from.RoundTripMillis[to.Name]
			if !known {
				millis = -1
			}
			row = append(row, formatMillis(millis))
		}
		writeRow(t, append(row, formatMillis(from.NewRoomMillis))...)
	}
}
