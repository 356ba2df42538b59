package main

import (
	"context"

	"github.com/trunkline-edge/trunkline/admin"
)

// setCurrentNodesCommand is what a deploy runs on a host.
type setCurrentNodesCommand struct {
	adminFlags
	App   string   `help:"ID of the app whose backends the hosts run." placeholder:"ID"`
	Site  string   `help:"Directory of the web client, which the nodes have as their --static." placeholder:"DIR"`
	Nodes []string `arg:"" optional:"" name:"node" help:"IDs of the nodes. Without any, all hosts may serve the release that they have."`
}

func (c *setCurrentNodesCommand) Run(ctx context.Context, client *admin.Client) error {
	return client.SetCurrentNodes(ctx, admin.CurrentNodes{Nodes: c.Nodes, App: c.App, Static: c.Site})
}
