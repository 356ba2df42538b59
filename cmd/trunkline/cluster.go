package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/server"
)

func formatCount(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

type membersCommand struct {
	queryFlags
}

func (c *membersCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	list, err := client.Members(ctx)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return errors.New("the node has not joined its cluster yet; see 'trunkline status'")
	}

	return c.print(w, admin.MemberList{Members: list}, func(t io.Writer) {
		writeRow(t, "NODE", "STATUS", "ROLE", "REGION", "NODE PORT", "GOSSIP", "LEASE ID", "BOOT", "LEASE", "BEHIND", "VERSION")
		for _, m := range list {
			role := m.Role
			if m.Leader {
				role = "leader"
			}
			status := m.Status
			if m.Draining {
				status += ", draining"
			}
			writeRow(t, m.NodeID, status, orDash(role), orDash(m.Region), orDash(m.NodeAddr), orDash(m.GossipAddr), m.LeaseID, m.Boot, formatMillis(m.LeaseMillis), formatCount(m.Lag), orDash(m.Version))
		}
	})
}

type raftCommand struct {
	Peers peersCommand `cmd:"" help:"List the servers in the Raft configuration."`
}

type peersCommand struct {
	queryFlags
}

func (c *peersCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	peers, err := client.Peers(ctx)
	return c.printResult(w, peers, err, func(t io.Writer) {
		writeRow(t, "NODE", "SERVER", "ADDRESS", "ROLE", "CONTACT")
		for _, p := range peers.Peers {
			role := "non-voter"
			switch {
			case p.Leader:
				role = "leader"
			case p.Voter:
				role = "voter"
			}
			name := p.NodeID
			if p.Self {
				name += " (this node)"
			}
			writeRow(t, name, p.ServerID, p.Addr, role, formatMillis(p.ContactMillis))
		}
	})
}

type inviteCommand struct {
	adminFlags
	outputFlags
	TTL server.Duration `name:"ttl" help:"Lifetime of the invite, from 1m to 7d." default:"1h" placeholder:"TIME"`
}

func (c *inviteCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	created, err := client.CreateInvite(ctx, c.TTL.Duration())
	if err != nil {
		return err
	}
	if !c.JSON {
		// Print how to use the invite, and when it expires, to stderr, so that stdout contains only the invite.
		_, _ = fmt.Fprintf(w.stderr, "Pass this invite to one new node as --join or TRUNKLINE_JOIN. It expires at %s.\n", created.Expires.Format(time.RFC3339))
	}
	return c.print(w, created, func(t io.Writer) { writeRow(t, created.Invite) })
}

type leaveCommand struct {
	adminFlags
	outputFlags
	confirmFlag
}

func (c *leaveCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	if len(c.Admin) > 1 { // falling back to another address would remove the wrong node
		return usageErrorf("leave requires exactly one --admin address")
	}
	st, err := client.Status(ctx)
	if err != nil {
		return err
	}

	warning := fmt.Sprintf("This removes %s from the cluster and stops it. Its clients and backends move to other nodes.", st.NodeID)
	if err := c.confirm(w, warning, "its name", st.NodeID); err != nil {
		return err
	}
	left, err := client.Leave(ctx)
	return c.printResult(w, left, err, func(t io.Writer) {
		writeRow(t, "left", left.NodeID)
		writeRow(t, "The node is shutting down. Do not restart it. You can delete its data directory.")
	})
}

type nodeArg struct {
	Node string `arg:"" help:"Name of the node, as shown by 'trunkline members'." case:"lower"`
}

type forceRemoveCommand struct {
	adminFlags
	outputFlags
	confirmFlag
	nodeArg
}

func (c *forceRemoveCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	warning := fmt.Sprintf("This removes the node %s from the cluster. Its lease ends, and the rooms of its backends move.", c.Node)
	members, err := client.Members(ctx)
	if err != nil {
		return err
	}

	live := slices.ContainsFunc(members, func(m admin.Member) bool { return m.NodeID == c.Node && m.Status == "live" })
	if live {
		warning += " The node is live now: run `trunkline leave` on it instead."
	} else {
		warning += " If the node still runs, use `trunkline leave` on it instead."
	}
	if slices.ContainsFunc(members, func(m admin.Member) bool { return m.NodeID == c.Node && m.Status == "revoked" }) {
		warning += " Removing the node also lifts its revocation."
	}

	if err := c.confirm(w, warning, "its name", c.Node); err != nil {
		return err
	}
	removed, err := client.ForceRemove(ctx, c.Node)
	return c.printResult(w, removed, err, func(t io.Writer) {
		writeRow(t, "removed", removed.NodeID)
		if live {
			writeRow(t, "The node was live: stop it, or it joins again.")
		}
	})
}

type revokeCommand struct {
	adminFlags
	outputFlags
	confirmFlag
	nodeArg
}

func (c *revokeCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	warning := fmt.Sprintf("This bans %s from the cluster and closes its connections. The node also has the cluster secret, so rotate that next with `trunkline key add`.", c.Node)
	if err := c.confirm(w, warning, "its name", c.Node); err != nil {
		return err
	}
	revoked, err := client.Revoke(ctx, c.Node)
	return c.printResult(w, revoked, err, func(t io.Writer) { writeRow(t, "revoked", revoked.NodeID) })
}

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
	return c.printResult(w, status, err, func(t io.Writer) {
		writeRow(t, "profile", status.Profile)
		writeRestartRow(t, &status)
	})
}

// writeRestartRow prints a row that tells the operator which nodes to restart, because their Raft and gossip still have the timeouts of an
// earlier profile. It prints nothing if there are none.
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
