package main

import (
	"context"
	"io"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
)

type profileCommand struct {
	Set profileSetCommand `cmd:"" help:"Change the profile of a running cluster."`
}

type profileSetCommand struct {
	adminFlags
	outputFlags
	Profile string `arg:"" help:"Preset for cluster timeouts: one-region or multi-region." enum:"one-region,multi-region"`
}

func (c *profileSetCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	status, err := client.SetProfile(ctx, c.Profile)
	if err != nil {
		return err
	}
	return c.print(w, status, func(t io.Writer) {
		writeRow(t, "profile", status.Profile)
		writeRestartRow(t, &status)
	})
}

// writeRestartRow names the nodes whose Raft and gossip still have the timeouts of an earlier profile.
func writeRestartRow(t io.Writer, c *admin.ClusterStatus) {
	var nodes []string
	for _, n := range c.Nodes {
		if n.NeedsRestart {
			nodes = append(nodes, n.NodeID)
		}
	}
	if len(nodes) > 0 {
		writeRow(t, "restart", strings.Join(nodes, " ")+", one at a time, so that Raft and gossip get the timeouts of "+c.Profile)
	}
}
