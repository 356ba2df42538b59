package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/server"
)

type statusCommand struct {
	queryFlags
}

// statusOutput is the output of status --json: the node's status, its readiness checks, the cluster's status and the apps' health.
type statusOutput struct {
	admin.Status
	Checks  []admin.Check        `json:"checks"`
	Cluster *admin.ClusterStatus `json:"cluster,omitempty"`
	// ClusterError is set instead of Cluster if the request for the cluster's status failed.
	ClusterError string            `json:"clusterError,omitempty"`
	Health       []admin.AppHealth `json:"health,omitzero"`
	// HealthError is set instead of Health if the request for it failed.
	HealthError string `json:"healthError,omitempty"`
}

func (c *statusCommand) Run(ctx context.Context, w *cli, client *admin.Client, names appNames) error {
	st, err := client.Status(ctx)
	if err != nil {
		return err
	}
	ready, err := client.Readiness(ctx)
	if err != nil {
		return err
	}

	out := statusOutput{Status: st, Checks: ready.Checks}
	var listing sync.WaitGroup // both requests may wait for an unresponsive node
	listing.Go(func() { out.Health, out.HealthError = askHealth(ctx, client) })
	if cluster, err := client.ClusterStatus(ctx); err != nil {
		out.ClusterError = err.Error()
	} else {
		out.Cluster = &cluster
	}
	listing.Wait()

	return c.print(w, out, func(t io.Writer) {
		writeStatusRows(t, st, ready.Checks, out.Cluster)
		if out.Cluster == nil {
			writeRow(t, "cluster", out.ClusterError)
		} else if out.Cluster.Cluster != "" { // empty until the node has joined
			writeClusterRows(t, out.Cluster)
		}
		if out.HealthError != "" {
			writeRow(t, "")
			writeRow(t, "Cannot tell whether players can play: "+out.HealthError)
		} else if len(out.Health) > 0 {
			writeRow(t, "")
			writeAppHealth(t, out.Health, names)
		}
	})
}

// healthWait limits the wait for the apps' health, because scripts poll the status of nodes.
const healthWait = 3 * time.Second

func askHealth(ctx context.Context, client *admin.Client) (_ []admin.AppHealth, failure string) {
	ctx, cancel := context.WithTimeout(ctx, healthWait)
	defer cancel()
	list, err := client.Problems(ctx, "")
	switch {
	case err == nil:
		return list, ""
	case ctx.Err() != nil:
		return nil, "an app's backends or store have not responded yet; run 'trunkline problems'"
	}
	return nil, err.Error()
}

type healthCommand struct{ adminFlags }

func (c *healthCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	if err := client.CheckHealth(ctx); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(w.stdout, "ready")
	return nil
}

func formatSessions(st admin.Status, c *admin.ClusterStatus) string {
	all := 0
	if c != nil {
		for _, n := range c.Nodes {
			all += n.Sessions
		}
	}
	if all <= st.Sessions {
		return fmt.Sprint(st.Sessions)
	}
	return fmt.Sprintf("%d (%d at this node)", all, st.Sessions)
}

func writeStatusRows(t io.Writer, st admin.Status, checks []admin.Check, cluster *admin.ClusterStatus) {
	writeRow(t, "node", fmt.Sprintf("%s (region %s, lease %d)", st.NodeID, st.Region, st.LeaseID))
	writeRow(t, "version", st.Version)
	writeRow(t, "started", st.StartedAt.UTC().Format(time.RFC3339))
	writeRow(t, "ready", yesNo(st.Ready))
	for _, check := range checks {
		if !check.OK {
			writeRow(t, "", fmt.Sprintf("%s: %s", check.Name, check.Detail))
		}
	}

	if ahead := (time.Duration(st.ClockAheadMillis) * time.Millisecond).Round(time.Second); ahead > 0 {
		writeRow(t, "clock", ahead.String()+" ahead of the other nodes")
	} else if ahead < 0 {
		writeRow(t, "clock", ahead.Abs().String()+" behind the other nodes")
	}
	if st.LeaseID != 0 { // these counts are unknown until the node has joined
		writeRow(t, "apps", fmt.Sprintf("%d (%s)", st.Apps, st.AppsMode))
		writeRow(t, "backends", st.Backends)
		writeRow(t, "rooms", st.Rooms)
	}

	writeRow(t, "sessions", formatSessions(st, cluster))
	writeRow(t, "tls", st.TLS)
	writeCertificateRows(t, st, cluster)

	for _, name := range slices.Sorted(maps.Keys(st.Addresses)) {
		writeRow(t, name, strings.Join(st.Addresses[name], " "))
	}
	if st.PublicURL != "" {
		writeRow(t, "public url", st.PublicURL)
	}
	if st.CAFile != "" {
		writeRow(t, "ca file", st.CAFile)
	}
}

func writeClusterRows(t io.Writer, c *admin.ClusterStatus) {
	writeRow(t, "")
	writeRow(t, "cluster", fmt.Sprintf("%s (incarnation %s, generation %d, %s)", c.Cluster, shortID(c.Incarnation), c.Generation, c.Profile))
	if m := c.ProfileMisfit; m != nil {
		writeRow(t, "profile", fmt.Sprintf("%s and %s are %s apart, too far for %s; run 'trunkline profile set %s'",
			m.From, m.To, formatMillis(m.RoundTripMillis), c.Profile, m.Needs))
	}
	writeRestartRow(t, c)
	writeRow(t, "formed in", c.Region)
	writeRow(t, "features", formatLevel(c))
	writeRow(t, "leader", cmp.Or(c.Leader, "none known at "+c.AskedAt)+fmt.Sprintf(" (term %d)", c.Term))
	writeLeaderRegionRows(t, c)
	writeRow(t, "voters", fmt.Sprintf("%s (at most %d; %s)", cmp.Or(strings.Join(c.Voters, " "), "none"), c.MaxVoters, formatTolerance(c)))
	writeRegionTable(t, c.Regions)

	writeRow(t, "")
	writeRow(t, "NODE", "REGION", "ROLE", "APPLIED", "COMMITTED", "BEHIND", "CONTACT", "LEASE", "SESSIONS", "TUNNELS", "LINKS", "VERSION")
	for _, n := range c.Nodes {
		if n.Error != "" {
			continue // print this node after the table, because its short row would break the column alignment
		}
		role := n.Role
		if n.NodeID == c.Leader {
			role = "leader"
		}
		if n.Draining {
			role += ", draining"
		}
		writeRow(t, n.NodeID, n.Region, orDash(role), n.AppliedIndex, n.CommitIndex, n.Lag, formatMillis(n.ContactMillis), formatLease(n.LeaseHeld, n.LeaseMillis), n.Sessions, n.Tunnels, formatLinks(n.Links), n.Version)
	}

	for _, n := range c.Nodes {
		if n.Error != "" {
			writeRow(t, n.NodeID, n.Error)
		}
	}

	for _, p := range c.Unreachable {
		line := fmt.Sprintf("%s and %s cannot reach each other (since %s)", p.From, p.To, p.Since.UTC().Format(time.RFC3339))
		if p.Via != "" {
			line += "; " + p.Via + " relays their links"
		}
		writeRow(t, line)
	}
}

// formatLevel formats the cluster's feature level. During an upgrade, it adds the next level, with the nodes that block it or, if none
// does, when it activates.
func formatLevel(c *admin.ClusterStatus) string {
	var behind []string
	next := c.Level
	for _, n := range c.Nodes {
		next = max(next, n.Level)
		if n.Level <= c.Level {
			behind = append(behind, n.NodeID)
		}
	}

	switch {
	case next == c.Level:
		return fmt.Sprintf("level %d", c.Level)
	case len(behind) == 0:
		return fmt.Sprintf("level %d (%d activates once all nodes have supported it for an hour)", c.Level, next)
	}
	return fmt.Sprintf("level %d (%d waits for %s)", c.Level, next, strings.Join(behind, " "))
}

// formatTolerance describes how many more of the responding voters can fail before the cluster loses its quorum, or says that too few
// respond already. It adds a note if the cluster can survive the loss of any one region.
func formatTolerance(c *admin.ClusterStatus) string {
	responding, largest := 0, 0
	regions := map[string]int{}
	for _, n := range c.Nodes {
		if n.Error == "" && slices.Contains(c.Voters, n.NodeID) {
			responding++
			regions[n.Region]++
			largest = max(largest, regions[n.Region])
		}
	}

	switch spare := responding - (len(c.Voters)/2 + 1); {
	case spare < 0:
		return "no quorum: too few voters are responding"
	case spare == 0:
		return "none may fail"
	case largest <= spare:
		return fmt.Sprintf("%d more may fail, or any one region", spare)
	default:
		return fmt.Sprintf("%d more may fail", spare)
	}
}

func formatLease(held bool, millis int64) string {
	if !held {
		return "not held"
	}
	return formatMillis(millis)
}

func formatLinks(links []admin.Link) string {
	up, down, unacked := 0, 0, 0
	for _, l := range links {
		if l.Connected {
			up++
		} else {
			down++
		}
		unacked += l.Unacked
	}

	text := fmt.Sprintf("%d up", up)
	if down > 0 {
		text += fmt.Sprintf(", %d down", down)
	}
	if unacked > 0 {
		text += fmt.Sprintf(", %s unacked", server.Size(unacked))
	}
	return text
}

type dnsCommand struct {
	Explain dnsExplainCommand `cmd:"" help:"Show which nodes DNS returns for a client address, and why."`
}

type dnsExplainCommand struct {
	queryFlags
	Address netip.Addr `arg:"" help:"IP address of a client, or of the client's DNS resolver."`
}

func (c *dnsExplainCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	route, err := client.ExplainDNS(ctx, c.Address)
	return c.printResult(w, route, err, func(t io.Writer) {
		writeRow(t, "address", route.Address)
		writeRow(t, "region", route.Region)
		writeRow(t, "nodes", strings.Join(route.Nodes, " "))
		writeRow(t, "network", route.Network)
		for i, why := range route.Why {
			writeRow(t, []string{"why", ""}[min(i, 1)], why)
		}
	})
}
