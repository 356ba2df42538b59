package main

import (
	"context"

	"github.com/trunkline-edge/trunkline/cmd/trunkline/demo"
)

// grammar is the whole command line.
type grammar struct {
	Dev   devCommand   `cmd:"" help:"Run one node in memory on this machine, for development."`
	Demo  demoCommand  `cmd:"" help:"Run a small cluster, kill a backend and a node, and check every message."`
	Serve serveCommand `cmd:"" help:"Run a node."`

	Keygen keygenCommand `cmd:"" help:"Create the key file of a cluster."`

	Status   statusCommand   `cmd:"" help:"Show the status of a node and of its cluster." group:"A running node:"`
	Health   healthCommand   `cmd:"" help:"Exit with status 0 if the node is ready, 1 if not." group:"A running node:"`
	Members  membersCommand  `cmd:"" help:"List the nodes of a cluster." group:"A running node:"`
	Apps     appsCommand     `cmd:"" help:"Create, list and change apps." group:"A running node:"`
	Backends backendsCommand `cmd:"" help:"List backends." group:"A running node:"`
	Rooms    roomsCommand    `cmd:"" help:"List rooms." group:"A running node:"`
	Where    whereCommand    `cmd:"" help:"Show which backend has a room." group:"A running node:"`
	DNS      dnsCommand      `cmd:"" name:"dns" help:"Inspect DNS." group:"A running node:"`
	Connect  connectCommand  `cmd:"" help:"Connect to a room as a client. Lines that you type are sent, and messages are printed." group:"A running node:"`
	Token    tokenCommand    `cmd:"" help:"Create a token for tests." group:"A running node:"`

	Raft        raftCommand        `cmd:"" help:"Inspect raft." group:"A cluster:"`
	Invite      inviteCommand      `cmd:"" help:"Print an invite, with which one new node can join." group:"A cluster:"`
	Leave       leaveCommand       `cmd:"" help:"Remove a running node from its cluster and stop it." group:"A cluster:"`
	ForceRemove forceRemoveCommand `cmd:"" help:"Remove a dead node from its cluster." group:"A cluster:"`
	Revoke      revokeCommand      `cmd:"" help:"Revoke a node's certificate." group:"A cluster:"`
	Key         keyCommand         `cmd:"" help:"Rotate the secret of a cluster." group:"A cluster:"`
	Snapshot    snapshotCommand    `cmd:"" help:"Save, restore and inspect the table." group:"A cluster:"`
	Recover     recoverCommand     `cmd:"" help:"Make a stopped voter the only one, after the others are lost for good." group:"A cluster:"`

	Config     configCommand     `cmd:"" help:"Check a configuration." group:"Tools:"`
	Completion completionCommand `cmd:"" help:"Print a completion script for a shell." group:"Tools:"`
	Man        manCommand        `cmd:"" hidden:"" help:"Print the manual page."`
	Version    versionCommand    `cmd:"" help:"Print the version." group:"Tools:"`
}

type demoCommand struct {
	demo.Options
}

// Run runs the demonstration.
func (c *demoCommand) Run(ctx context.Context, w *world) error {
	ctx, cancel := w.untilSignal(ctx)
	defer cancel()
	return demo.Run(ctx, c.Options, w.stdout)
}
