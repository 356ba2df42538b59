// Package adminapi implements the endpoints of the admin API and of the console. Package admin serves them, checks the
// credentials and has their JSON types.
//
// routes.go lists every endpoint with its access. Each resource has a handler type in a file of its own, which also holds the
// calls with which it asks the other nodes. The package starts no goroutine that outlives a request.
package adminapi

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/auth/logins"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/dns"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/edge/apps"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/server/events"
	"github.com/trunkline-edge/trunkline/server/history"
	"github.com/trunkline-edge/trunkline/server/live"
	"github.com/trunkline-edge/trunkline/server/moves"
	"github.com/trunkline-edge/trunkline/server/scaling"
	"github.com/trunkline-edge/trunkline/server/usage"
	"github.com/trunkline-edge/trunkline/server/webhook"
	"github.com/trunkline-edge/trunkline/wire"
)

// ErrStarting is the response of a node that has not joined its cluster yet.
var ErrStarting = errors.New("the node is starting")

// Node holds the parts of a node that exist before it has joined.
type Node struct {
	Started   time.Time
	MaxVoters int
	Cluster   *cluster.Node
	Apps      apps.Policy
	History   *history.History
	Locations *dns.Locations // nil without --geo-db
	// DevApp is the app that 'trunkline dev' creates. The console names it on any node.
	DevApp wire.AppID
	Dev    *Dev // nil for a production node

	Status func() admin.Status
	// CheckCluster returns an error if the node's table may be stale.
	CheckCluster func() error
	// Leave drains the node, removes it from the cluster and stops it.
	Leave func(context.Context) error
}

// Dev holds what a node of 'trunkline dev' adds.
type Dev struct {
	Nodes int // in this process
	// Mint signs a token of Node.DevApp with the app's key. Such a token outlasts a restart, unlike the keys of an in-memory node.
	Mint func(auth.Identity) (string, error)
	// StopBackend and CutLink simulate faults. They are nil without --bots.
	StopBackend, CutLink admin.Endpoint
}

func (d *Dev) hasBots() bool { return d != nil && d.StopBackend != nil }

// Services holds the parts of a node that the handlers use only after the join.
type Services struct {
	Router      *edge.Router
	Disconnects *events.Disconnects
	Mover       *moves.Mover
	Tokens      *auth.Tokens
	Providers   *auth.Providers
	Logins      *logins.Store
	Webhooks    *webhook.Sender
	Scaling     *scaling.Signal
	Usage       *usage.Recorder // nil with --usage off
	DNS         *dns.Server     // nil if disabled
}

// API connects the handlers to the admin port.
type API struct {
	Port *admin.Server
	// Live feeds the console. Run it after Join.
	Live *live.Hub

	id     string
	log    *slog.Logger
	node   Node
	joined atomic.Bool

	find    finder
	cluster clusterHandler
	members memberHandler
	keys    keyHandler
	bans    banHandler
	shares  shareHandler
	viewer  viewerHandler

	// Join fills in these handlers before it sets joined, so only routes marked afterJoin may use them.
	apps     appHandler
	tokens   tokenHandler
	scaling  scalingHandler
	webhooks webhookHandler
	users    userHandler
	rooms    roomHandler
	sessions sessionHandler
	why      whyHandler
	moves    moveHandler
	usage    usageHandler
	dns      dnsHandler
	overview overview
}

// New creates the admin port. cfg must describe the port, the node's checks and metrics, and ClientURL. New adds the rest.
func New(node Node, cfg admin.Config) (_ *API, err error) {
	id, c := cfg.NodeID, node.Cluster
	a := &API{
		id: id, log: cfg.Log, node: node,
		find:    finder{table: c.Table(), history: node.History},
		cluster: clusterHandler{node: id, cluster: c, maxVoters: node.MaxVoters},
		members: memberHandler{node: id, cluster: c, leaveCluster: node.Leave},
		keys:    keyHandler{node: id, table: c.Table(), rotation: c.Rotation},
		bans:    banHandler{cluster: c},
		shares:  shareHandler{cluster: c, log: cfg.Log},
	}
	a.viewer = viewerHandler{node: id, policy: node.Apps, find: &a.find, clientURL: cfg.ClientURL, dev: node.Dev, devApp: node.DevApp}
	a.Live = live.NewHub(a.overview.observe)
	if cfg.ConsoleFiles, err = readConsoleFiles(); err != nil {
		return nil, err
	}
	cfg.Endpoints, cfg.AppRoutes = a.endpoints()
	cfg.Snapshot, cfg.Forward, cfg.NextLive = a.cluster.writeSnapshot, forwarder{c.Nodes()}.forward, a.nextLive
	cfg.AppBySecret, cfg.HasShare, cfg.CookieKeys = a.viewer.appBySecret, a.shares.exists, c.Secrets().CookieKeys
	cfg.IsListed = func(app string) bool { return IsListed(c.Table(), app) }
	if a.Port, err = admin.New(cfg); err != nil {
		return nil, err
	}
	a.shares.sign = a.Port.SignShare
	return a, nil
}

// Join serves the calls between nodes that the handlers make, together with the given ones, and then opens the remaining routes.
func (a *API) Join(s Services, calls ...rpc.Handler) {
	id, c, policy, find := a.id, a.node.Cluster, a.node.Apps, &a.find
	describe := describer{node: id, cluster: c, router: s.Router}
	a.apps = appHandler{cluster: c, policy: policy, usage: s.Usage}
	a.tokens = tokenHandler{policy: policy, providers: s.Providers, tokens: s.Tokens, dev: a.node.Dev, devApp: a.node.DevApp}
	a.scaling = scalingHandler{table: c.Table(), signal: s.Scaling, checkCluster: a.node.CheckCluster}
	a.webhooks = webhookHandler{node: id, cluster: c, sender: s.Webhooks, usageOff: s.Usage == nil}
	a.users = userHandler{
		node: id, cluster: c, policy: policy, providers: s.Providers, logins: s.Logins, router: s.Router, disconnects: s.Disconnects, usage: s.Usage,
		deletions: ratelimit.NewBuckets[wire.AppID](deletionsPerSecond, deletionBurst), log: a.log,
	}
	a.rooms = roomHandler{cluster: c, router: s.Router, find: find, describe: describe}
	a.sessions = sessionHandler{node: id, nodes: c.Nodes(), router: s.Router, disconnects: s.Disconnects, find: find, log: a.log}
	a.why = whyHandler{node: id, cluster: c, router: s.Router, history: a.node.History, find: find, describe: describe}
	a.moves = moveHandler{cluster: c, mover: s.Mover, find: find, describe: describe}
	a.usage = usageHandler{usage: s.Usage, find: find}
	a.dns = dnsHandler{node: id, dns: s.DNS}
	a.overview = overview{node: id, started: a.node.Started, cluster: c, router: s.Router, describe: describe, locations: a.node.Locations, localNodes: 1}
	if a.node.Dev != nil {
		a.overview.localNodes = a.node.Dev.Nodes
	}
	c.Nodes().Serve(append(calls,
		methodCountSessions.Answer(a.rooms.countLocalSessions),
		methodListSessions.Answer(a.sessions.listLocal),
		methodCloseSessions.Answer(a.sessions.closeLocal),
		methodDisconnects.Answer(a.sessions.listLocalDisconnects),
		methodForgetUser.Answer(a.users.forget),
		methodRoomReport.Answer(a.why.reportRoom),
		methodWebhookCounts.Answer(a.webhooks.countDeliveries),
		methodLive.Answer(a.overview.reportLive),
	)...)
	a.joined.Store(true)
}

func (a *API) checkJoined() error {
	if !a.joined.Load() {
		return admin.Unavailable.Errorf("%v; retry or use another node", ErrStarting)
	}
	return nil
}

func (a *API) nextLive(ctx context.Context, app string, after time.Time) (admin.Live, error) {
	if err := a.checkJoined(); err != nil {
		return admin.Live{}, err
	}
	if _, err := parseHexID("app ID", app); app != "" && err != nil {
		return admin.Live{}, err
	}
	return a.Live.Next(ctx, app, after)
}
