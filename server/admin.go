package server

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/edge/apps"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/server/dev"
	"github.com/trunkline-edge/trunkline/server/live"
	"github.com/trunkline-edge/trunkline/server/mesh"
	"github.com/trunkline-edge/trunkline/wire"
)

// adminEndpoints returns the handlers of the admin API, keyed by [http.ServeMux] pattern. The client side is [admin.Client].
func (n *node) adminEndpoints() map[string]admin.Endpoint {
	return map[string]admin.Endpoint{
		"GET /v1/status":        n.getStatus,
		"GET /v1/viewer":        n.requireJoined(n.getViewer),
		"GET /v1/dns/{address}": n.requireJoined(n.explainDNS),

		// These handlers are in admin_rooms.go.
		"GET /v1/backends":     n.requireJoined(n.listBackends),
		"GET /v1/rooms":        n.requireJoined(n.listRooms),
		"GET /v1/rooms/{room}": n.requireJoined(n.findRoom),

		// These handlers are in admin_sessions.go.
		"GET /v1/rooms/{room}/sessions":         n.withRoom(n.listSessions),
		"DELETE /v1/rooms/{room}/sessions/{id}": n.withRoom(n.disconnectSession),
		"DELETE /v1/rooms/{room}":               n.withRoom(n.closeRoom),
		"GET /v1/disconnects":                   n.requireJoined(n.listDisconnects),

		// These handlers are in admin_usage.go.
		"GET /v1/usage":  n.withUsage(n.getUsage),
		"GET /v1/events": n.withUsage(n.listEvents),

		// This handler is in admin_why.go.
		"GET /v1/rooms/{room}/why": n.requireJoined(n.explainRoom),

		// These handlers are in admin_moves.go.
		"POST /v1/rooms/{room}/move": n.withRoom(n.moveRoom),
		"POST /v1/drain":             n.requireJoined(n.drainBackend),

		// This handler is in drain.go.
		"POST /v1/members/{node}/drain": n.requireJoined(n.drainNode),

		// These handlers are in admin_apps.go, admin_scaling.go and admin_shares.go.
		"GET /v1/apps":                       n.requireJoined(n.listApps),
		"POST /v1/apps":                      n.requireJoined(n.createApp),
		"GET /v1/apps/{app}":                 n.withApp(n.getApp),
		"PATCH /v1/apps/{app}":               n.withApp(n.setApp),
		"DELETE /v1/apps/{app}":              n.withApp(n.deleteApp),
		"POST /v1/apps/{app}/secrets":        n.withApp(n.addSecret),
		"DELETE /v1/apps/{app}/secrets/{id}": n.withApp(n.removeSecret),
		"POST /v1/apps/{app}/tokens":         n.withApp(n.mintToken),
		"GET /v1/apps/{app}/scaling":         n.withApp(scaler{n}.get),
		"POST /v1/apps/{app}/shares":         n.withApp(n.shareApp),
		"DELETE /v1/apps/{app}/shares":       n.withApp(n.unshareApp),

		// These handlers are in admin_users.go and admin_names.go.
		"GET /v1/apps/{app}/users":    n.requireJoined(n.getOrFindUsers),
		"DELETE /v1/apps/{app}/users": n.withUser(n.deleteUser),

		// These handlers are in admin_bans.go.
		"GET /v1/apps/{app}/bans":    n.withApp(n.listBans),
		"POST /v1/apps/{app}/bans":   n.withApp(n.banUser),
		"DELETE /v1/apps/{app}/bans": n.withApp(n.unbanUser),

		// These handlers are in admin_webhooks.go.
		"GET /v1/apps/{app}/webhook":       n.withApp(n.getWebhook),
		"PUT /v1/apps/{app}/webhook":       n.withApp(n.setWebhook),
		"DELETE /v1/apps/{app}/webhook":    n.withApp(n.removeWebhook),
		"POST /v1/apps/{app}/webhook/test": n.withApp(n.testWebhook),

		// These handlers are in admin_cluster.go.
		"GET /v1/cluster":                n.clusterStatus,
		"GET /v1/members":                n.listMembers,
		"GET /v1/raft/peers":             n.listPeers,
		"POST /v1/leave":                 n.leave,
		"DELETE /v1/members/{node}":      removeNodeEndpoint(n.cluster.ForceRemove),
		"POST /v1/members/{node}/revoke": removeNodeEndpoint(n.cluster.Revoke),
		"POST /v1/invites":               n.createInvite,
		"GET /v1/keys":                   n.listKeys,
		"POST /v1/keys":                  n.addKey,
		"POST /v1/keys/{id}/use":         withKey(n.useKey),
		"DELETE /v1/keys/{id}":           withKey(n.dropKey),

		// This handler is in admin_profile.go.
		"PUT /v1/cluster/profile": n.requireJoined(n.setProfile),

		// These handlers are in package dev.
		"POST /v1/dev/backends/{id}/stop": n.requireBots((*dev.Node).StopBackend),
		"POST /v1/dev/links/{a}/{b}/cut":  n.requireBots((*dev.Node).CutLink),
	}
}

func (n *node) initAdmin() (err error) {
	s := n.cfg
	var token string
	if s.AdminTokenFile != "" {
		if token, err = ReadSecret("--admin-token-file", s.AdminTokenFile); err != nil {
			return err
		}
	}
	files, err := readConsoleFiles()
	if err != nil {
		return err
	}
	n.userDeletions = ratelimit.NewBuckets[wire.AppID](deletionsPerSecond, deletionBurst)
	n.live = live.NewHub(n.observe)
	n.admin, err = admin.New(admin.Config{
		Listeners: n.adminListeners(), Token: wire.Secret(token), NodeID: s.NodeID, Pprof: s.Pprof, Version: n.proc.Version, Log: n.log,
		Endpoints: addDeprecated(n.adminEndpoints()), Checks: n.readinessChecks, Collect: n.collectMetrics, Snapshot: n.writeSnapshot, Forward: n.forwardAdmin,
		AppRoutes: appRoutes, AppBySecret: n.appBySecret, IsListed: n.isListed, HasShare: n.hasShare, CookieKeys: n.cluster.Secrets().CookieKeys,
		ConsoleFiles: files, ClientURL: n.playgroundURL, NextLive: n.nextLive, MetricsListeners: n.sockets.tcp["metrics"],
	})
	return err
}

// requireJoined wraps an endpoint so that it fails until the node has joined. Before the join, the node's table may be stale or
// empty.
func (n *node) requireJoined(endpoint admin.Endpoint) admin.Endpoint {
	return func(r *http.Request) (any, error) {
		if n.joined.Load() == nil {
			return nil, admin.Unavailable.Errorf("%v; retry or use another node", errStarting)
		}
		return endpoint(r)
	}
}

func (n *node) readinessChecks() []admin.Check {
	check := func(name string, err error) admin.Check {
		if err != nil {
			return admin.Check{Name: name, Detail: err.Error()}
		}
		return admin.Check{Name: name, OK: true}
	}
	return []admin.Check{check("serving", n.checkReady()), check("cluster", n.checkClusterReady())}
}

func (n *node) checkClusterReady() error {
	if n.cluster.LeaseID() == 0 {
		return errors.New(cmp.Or(n.cluster.WaitingFor(), "the node's table is not up to date yet"))
	}
	if _, held := n.cluster.LeaseUntil(); !held {
		return mesh.ErrNoLease
	}
	return nil
}

func (n *node) getStatus(*http.Request) (any, error) {
	table := n.cluster.Table()
	out := admin.Status{
		NodeID: n.cfg.NodeID, Region: n.cfg.Region, Version: n.proc.Version,
		StartedAt: n.started.Round(0), Ready: n.checkReady() == nil, Draining: n.mark.IsSet(),
		AppsMode: n.cfg.Apps, PublicURL: n.cfg.PublicURL, TLS: n.cfg.TLS, CAFile: n.caFile,
		Addresses: n.sockets.addresses(), TableIndex: table.Index(),
		Backends: len(table.AllBackends()),
	}
	if clock := n.cluster.Clock(); clock.Differs {
		out.ClockAheadMillis = clock.Offset.Milliseconds()
	}
	if n.joined.Load() != nil {
		out.LeaseID, out.Sessions = uint64(n.cluster.LeaseID()), n.router.Sessions()
	}
	for _, c := range n.certs.Certificates() {
		out.Certificates = append(out.Certificates, admin.Certificate(c))
	}
	for _, a := range table.Apps() {
		out.Apps++
		out.Rooms += a.Rooms
	}
	return out, nil
}

func (n *node) explainDNS(r *http.Request) (any, error) {
	addr, err := netip.ParseAddr(r.PathValue("address"))
	switch {
	case err != nil || addr.Zone() != "":
		return nil, admin.BadRequest.Errorf("invalid IP address %.64q; use an address such as 203.0.113.7", r.PathValue("address"))
	case n.dns == nil:
		return nil, admin.NotFound.Errorf("node %s serves no zone; start it with --dns-zone or use another node", n.cfg.NodeID)
	}
	return admin.DNSRoute(n.dns.Explain(addr.Unmap())), nil
}

const forwardTimeout = 5 * time.Second

func (n *node) forwardAdmin(ctx context.Context, node, path string) (status int, body []byte, err error) {
	lease, ok := latestLeases(n.cluster.Table())[node]
	if !ok {
		return 0, nil, admin.NotFound.Errorf("no live node is named %.64q; see 'trunkline members'", node)
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	response, err := n.cluster.Call(ctx, lease.ID, methodAdmin, []byte(path))
	if err != nil || len(response) < 2 {
		return 0, nil, admin.Unreachable.Errorf("forward to node %s: %v; check the node with 'trunkline members'", node, cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return int(binary.BigEndian.Uint16(response)), response[2:], nil
}

// handleAdmin serves a forwarded admin request. The response is a two-byte HTTP status followed by the body.
func (n *node) handleAdmin(ctx context.Context, _ nodeport.Peer, path []byte) ([]byte, error) {
	status, body := n.admin.ServeForwarded(ctx, string(path))
	return append(binary.BigEndian.AppendUint16(nil, uint16(status)), body...), nil
}

// apiError converts err to an admin API error, and appends a suggested next step to most known errors. It uses the code
// [admin.Refused] for unrecognized errors.
func apiError(err error) error {
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case err == nil:
		return nil
	case is(placement.ErrNoApp):
		return admin.NotFound.Errorf("app not found; see 'trunkline apps list'")
	case is(placement.ErrAppExists):
		return admin.Exists.Errorf("app already exists; change it with 'trunkline apps set' or 'trunkline apps secret add'")
	case is(apps.ErrInUse):
		return admin.Exists.Errorf("%v", err)
	case is(cluster.ErrNoNode):
		return admin.NotFound.Errorf("%v; see 'trunkline members'", err)
	case is(trust.ErrNoKey):
		return admin.NotFound.Errorf("%v; see 'trunkline key status'", err)
	case is(cluster.ErrRotationIncomplete):
		return admin.NotYet.Errorf("%v; see 'trunkline key status'", err)
	case slices.ContainsFunc(retryableErrors, is):
		return admin.Unavailable.Errorf("%v; check 'trunkline status', and see docs/operations/lost-quorum.md if there is no leader", err)
	}
	return admin.Refused.Errorf("%v", err)
}

// retryableErrors mean that a request never reached the cluster or that its outcome is unknown, so a retry may succeed.
var retryableErrors = []error{
	context.DeadlineExceeded, context.Canceled, rpc.ErrNotSent, rpc.ErrUnknown,
	placement.ErrStopped, placement.ErrUnknown, cluster.ErrNoLeader, cluster.ErrNotMember,
}

// emptyIfNil ensures that an empty list is encoded as [] instead of null.
func emptyIfNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

func (n *node) requireBots(endpoint func(*dev.Node, *http.Request) (any, error)) admin.Endpoint {
	if d, ok := n.hooks.(*dev.Node); ok && d.HasBots() {
		return n.requireJoined(func(r *http.Request) (any, error) { return endpoint(d, r) })
	}
	return func(*http.Request) (any, error) {
		return nil, admin.NotFound.Errorf("simulate a fault: this node has no bots; run 'trunkline dev --bots 20'")
	}
}
