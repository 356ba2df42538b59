package server

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/auth/logins"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/dns"
	"github.com/trunkline-edge/trunkline/dns/nearest"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/edge/apps"
	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/quicport"
	"github.com/trunkline-edge/trunkline/edge/udpport"
	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/internal/nodelist"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/internal/spread"
	"github.com/trunkline-edge/trunkline/server/adminapi"
	"github.com/trunkline-edge/trunkline/server/certs"
	"github.com/trunkline-edge/trunkline/server/history"
	"github.com/trunkline-edge/trunkline/server/moves"
	"github.com/trunkline-edge/trunkline/server/otlp"
	"github.com/trunkline-edge/trunkline/server/scaling"
	"github.com/trunkline-edge/trunkline/server/usage"
	"github.com/trunkline-edge/trunkline/server/webhook"
	"github.com/trunkline-edge/trunkline/tunnel"
)

const (
	// stopTimeout is how long shutdown waits for the components to stop after the drain.
	stopTimeout = 10 * time.Second
	// leadershipTransferTimeout is the time limit for transferring leadership during shutdown.
	leadershipTransferTimeout = 3 * time.Second
)

var (
	errStarting   = adminapi.ErrStarting
	errNoLease    = errors.New("the node has no lease; check that it can reach the leader")
	errWrongClock = errors.New("the node's clock is wrong; synchronize it with NTP")
)

// node holds the sockets and components of a running node. Each in-process restart creates a new node value.
type node struct {
	runner
	started    time.Time
	components *components
	warnings   *loglimit.Logger // for mistakes that clients and backends repeat
	mark       drainMark
	left       chan struct{} // closed when the node has left the cluster at an operator's request
	leaveOnce  sync.Once

	sockets sockets
	acme    *certs.ACME // nil without --acme-domain
	tls     *tls.Config // nil with --tls off
	quicTLS *tls.Config // TLS configuration for QUIC; a dev node sets it even with --tls off
	tickets certs.Tickets
	cluster *cluster.Node
	history *history.History
	logins  *logins.Store
	spread  *spread.Node
	admin   *admin.Server
	api     *adminapi.API

	webhooks *webhook.Sender
	otlp     *otlp.Exporter // nil without --otlp-endpoint

	// joined is nil until initAfterJoin has succeeded. Code that can run earlier must load it, and not use the embedded field.
	joined atomic.Pointer[dataPlane]
	*dataPlane
}

// dataPlane holds the components that need the node lease and an up-to-date table, and so exist only after the join.
type dataPlane struct {
	keyID       string
	publicKey   ed25519.PublicKey
	apps        apps.Policy
	tokens      *auth.Tokens
	providers   *auth.Providers
	router      *edge.Router
	mover       *moves.Mover
	departure   departure
	scaling     *scaling.Signal
	tunnels     *tunnel.Counters
	directory   nodelist.Directory
	endpoints   *api.API
	client      *client.Server
	quic        *quicport.Port // nil if disabled
	udp         *udpport.Port  // nil if disabled
	dns         *dns.Server    // nil if disabled
	memory      *pipe.Budget
	usage       *usage.Recorder // nil with --usage off
	rtts        *nearest.Map
	rttTopic    *spread.Topic
	peers       dns.Peers
	regionCache regionCache
}

// checkReady returns nil if the node accepts new clients and backends, and the reason otherwise.
func (n *node) checkReady() error {
	if err := n.mark.reason(); err != nil {
		return err
	}
	if n.joined.Load() == nil {
		return errStarting
	}
	// Readiness depends on the lease and not on having a leader. The lease outlasts an election, so load balancers keep
	// using the node while a new leader is elected.
	if _, held := n.cluster.LeaseUntil(); !held {
		return errNoLease
	}
	err := cmp.Or(n.departure.checkReady(), n.router.Ready())
	if err == nil && n.cluster.Clock().Wrong {
		return errWrongClock
	}
	return err
}

// start joins the cluster and starts the components in dependency order.
func (n *node) start(ctx context.Context) error {
	run := n.components
	run.start(ctx, "cluster", n.cluster.Run)
	// The admin port starts early, so that operators can inspect a node that cannot join.
	run.start(ctx, "admin", n.admin.Run)
	if n.otlp != nil {
		run.start(ctx, "otlp", n.otlp.Run)
	}
	stopJoiningServer := n.serveWhileJoining(ctx)
	defer stopJoiningServer()
	if err := n.cluster.WaitJoined(ctx); err != nil {
		return fmt.Errorf("join cluster: %w", err)
	}
	// Webhooks stop after the router and the clients, and so get their last events.
	run.start(ctx, "webhooks", n.webhooks.Run)
	n.webhooks.Refresh(ctx)
	run.start(ctx, "replication", n.spread.Run) // stops after the components that write records
	if err := n.initAfterJoin(); err != nil {
		return err
	}
	n.updateMark(func(*drainMark) {}) // applies a mark from before an in-process restart
	// Publish the signing key before issuing tokens, so that every node can verify them.
	if err := n.cluster.PutKey(ctx, n.keyID, n.publicKey); err != nil {
		return fmt.Errorf("publish signing key: %w", err)
	}
	if n.dev != nil {
		if err := n.createDevApps(ctx); err != nil {
			return fmt.Errorf("create dev app: %w", err)
		}
	}
	run.start(ctx, "logins", n.logins.Run)
	run.start(ctx, "replication peers", replication{n.cluster, n.spread, n.logins}.run)
	if err := n.startCertificates(ctx); err != nil {
		return fmt.Errorf("load certificates: %w", err)
	}
	run.start(ctx, "session tickets", n.syncTicketKeys)
	run.start(ctx, "announcements", announcer{n.cluster, &n.directory}.run)
	run.start(ctx, "router", n.router.Run)
	run.start(ctx, "evacuation", n.mover.Evacuate)
	run.start(ctx, "scaling", n.scaling.Run)
	run.start(ctx, "console", n.api.Live.Run)
	// Accept tunnels before clients, so that backends have a chance to reconnect before clients try to join rooms.
	for _, ln := range n.sockets.tcp["tunnel"] {
		run.start(ctx, "tunnels", func(ctx context.Context) error { return n.router.ServeTunnels(ctx, ln, n.tls) })
	}
	// Components stop in reverse order. Start the UDP ports before n.client, so that the ports are still open when n.client
	// sends its last frames during shutdown.
	for _, socket := range n.sockets.udp["quic"] {
		run.start(ctx, "quic", func(ctx context.Context) error { return n.quic.Serve(ctx, socket) })
	}
	for _, socket := range n.sockets.udp["udp"] {
		run.start(ctx, "udp clients", func(ctx context.Context) error { return n.udp.Serve(ctx, socket) })
	}
	run.start(ctx, "round trips", prober{n}.run)
	run.start(ctx, "clients", n.client.Run)
	run.start(ctx, "departure", func(ctx context.Context) error { return n.departure.run(ctx, n.router, n.client) })
	for _, ln := range n.sockets.tcp["tcp"] {
		run.start(ctx, "tcp clients", func(ctx context.Context) error { return n.client.ServeTCP(ctx, ln) })
	}
	stopJoiningServer()
	for _, ln := range n.sockets.tcp["client"] {
		run.start(ctx, "http clients", func(ctx context.Context) error { return n.client.ServeHTTP(ctx, ln) })
	}

	for _, socket := range n.sockets.udp["dns"] {
		run.start(ctx, "dns", func(ctx context.Context) error { return n.dns.ServePackets(ctx, socket) })
	}
	for _, ln := range n.sockets.tcp["dns"] {
		run.start(ctx, "dns", func(ctx context.Context) error { return n.dns.ServeStreams(ctx, ln) })
	}
	n.log.With("version", n.proc.Version, "region", n.cfg.Region).Info("the node is up", n.sockets.logAttrs()...)
	if n.dev != nil {
		n.finishDevStartup()
	}
	return nil
}

// shutdown stops the node gracefully. If the drain context is canceled, shutdown stops waiting for clients to move to other
// nodes.
func (n *node) shutdown(ctx, drain context.Context) error {
	// Fail the readiness check first, so that load balancers and DNS send new clients elsewhere.
	n.updateMark(func(m *drainMark) { m.stopping = true })
	if err := n.cluster.AnnounceStop(drain); err != nil {
		n.log.Warn("failed to announce the shutdown to other nodes", "err", err)
	}
	if n.joined.Load() != nil {
		n.drainForShutdown(drain)
	}
	// Transfer leadership and leave gossip now, so that other nodes need not wait for a timeout.
	handOverCtx, cancel := context.WithTimeout(ctx, leadershipTransferTimeout)
	if err := n.cluster.HandOver(handOverCtx); err != nil {
		n.log.Warn("failed to transfer leadership", "err", err)
	}
	cancel()
	// The cluster component stops last, because other components may still submit proposals.
	stopCtx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	err := n.components.stop(stopCtx)
	n.sockets.close()
	// Close the login store here, because logins.Run never starts on a node that fails to join. The store's file lock would
	// otherwise block a restart.
	return errors.Join(err, n.logins.Close())
}
