package server

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"time"

	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/auth/logins"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/dns"
	"github.com/trunkline-edge/trunkline/dns/nearest"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/edge/apps"
	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/internal/netsim"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/internal/spread"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/server/adminapi"
	"github.com/trunkline-edge/trunkline/server/certs"
	"github.com/trunkline-edge/trunkline/server/history"
	"github.com/trunkline-edge/trunkline/server/moves"
	"github.com/trunkline-edge/trunkline/server/scaling"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// newNode binds the ports and creates the components that the node needs before it joins the cluster. It starts no
// goroutines.
func newNode(ctx context.Context, r runner) (*node, error) {
	// Bind the ports first, so that a port conflict leaves the data directory untouched.
	b, err := r.cfg.listenAll()
	if err != nil {
		return nil, err
	}
	if r.dev != nil {
		r.dev.listenHTTPS(r.cfg, b, httpsPort)
	}
	n := &node{runner: r, sockets: b, started: time.Now(), components: newComponents(), left: make(chan struct{}), dataPlane: &dataPlane{}}
	n.warnings = loglimit.New(n.log, loglimit.Interval)
	if err := n.openCluster(ctx); err != nil {
		b.close()
		return nil, err
	}
	err = runSteps(n.initTLS, n.openLogins, n.initAdmin, n.initExport)
	if err == nil && r.cfg.PortsFile != "" {
		err = b.writePorts(r.cfg.PortsFile, r.caFile)
	}
	if err != nil {
		b.close()
		if n.logins != nil {
			_ = n.logins.Close()
		}
		_ = n.cluster.Close()
		return nil, err
	}
	return n, nil
}

// initAfterJoin creates the components that need the node lease and an up-to-date table.
func (n *node) initAfterJoin() error {
	n.apps = n.cfg.appPolicy(n.cluster.Table())
	n.history.CaughtUp()
	n.warnOfIgnoredProfile()
	err := runSteps(n.startUsage, n.initTokens, n.initEdge, n.initQUIC, n.initUDP, n.initDNS)
	if err == nil {
		n.joined.Store(n.dataPlane)
		n.serveJoined(n.dataPlane)
	}
	return err
}

func (s *Config) appPolicy(table *placement.Table) apps.Policy {
	return apps.Policy{Table: table, Open: s.Apps == "open", DefaultMaxMessage: int(s.MaxMessage)}
}

func runSteps(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) openCluster(ctx context.Context) (err error) {
	s := n.cfg
	cfg := cluster.Default()
	cfg.DataDir, cfg.NodeID, cfg.Region, cfg.Log = s.DataDir, s.NodeID, s.Region, n.log
	cfg.BootstrapExpect, cfg.MaxVoters, cfg.Version = s.BootstrapExpect, s.MaxVoters, n.proc.Version
	cfg.ForgetAfter = s.ForgetAfter.Duration()
	if cfg.Invite, cfg.Join, err = s.parseJoin(); err != nil {
		return err
	}
	if s.Profile == "multi-region" {
		cfg.Profile = placement.MultiRegion
	}
	// Keep each old public key until all tokens that it verifies have expired.
	cfg.KeyRetention = max(cfg.KeyRetention, s.TokenTTL.Duration()+time.Hour)
	if s.KeyFile != "" {
		if cfg.Keys, err = trust.LoadKeys(s.KeyFile); err != nil {
			return fmt.Errorf("load --key-file: %w", err)
		}
	} else if n.dev != nil {
		cfg.Keys = n.dev.keys
	}
	cfg.GossipAddr, cfg.NodeAddr = n.sockets.addr("gossip"), n.sockets.addr("node")
	if cfg.AdvertiseGossip, cfg.AdvertiseNode, err = s.advertisedAddrs(ctx, cfg.GossipAddr, cfg.NodeAddr); err != nil {
		return err
	}
	if cfg.IPv4, cfg.IPv6, err = s.publicAddrs(cfg.AdvertiseNode); err != nil {
		return err
	}
	if n.dev == nil {
		for _, warning := range s.describePrivate("--public-addr", cfg.IPv4, cfg.IPv6) {
			n.log.Warn(warning)
		}
	}
	cfg.DNS = s.DNSZone != ""
	if s.AnnounceNodes {
		cfg.Listeners = n.sockets.announced()
	}
	cfg.Network = n.sockets.network()
	if n.dev != nil && n.dev.rtt != nil {
		own := net.ParseIP(s.BindAddr[0])
		cfg.Network = netsim.Delayed{Network: netsim.From{Network: cfg.Network, IP: own}, RTT: n.dev.rtt}
	}
	cfg.Starting = errStarting
	cfg.Handlers, cfg.Link, cfg.ExtraStatus = n.rpcHandlers(), n.serveLink, n.extraStatus
	cfg.DetachBackends = func(ctx context.Context, left time.Duration) {
		if n.joined.Load() != nil {
			n.router.DetachBackends(ctx, left)
		}
	}
	if n.cluster, err = cluster.Open(cfg); err != nil {
		return fmt.Errorf("open cluster state: %w", err)
	}
	n.history = history.New(n.cluster.Table(), n.recordTableEvent)
	return nil
}

func (n *node) openLogins() (err error) {
	s := n.cfg
	path := ""
	if s.DataDir != "" {
		path = filepath.Join(s.DataDir, "logins.db")
	}
	n.spread = spread.New(s.NodeID, s.Region, n.log)
	n.logins, err = logins.Open(path, logins.Config{
		Retention: s.LoginRetention.Duration(), NicknameRetention: s.NicknameRetention.Duration(),
		Clock: time.Now, Log: n.log, Spread: n.spread,
		IsListed: func(app [32]byte) bool { return n.cluster.Table().IsListed(app) },
	})
	if err != nil {
		return fmt.Errorf("open login store: %w", err)
	}
	return nil
}

// initTokens sets up tokens and login providers. It generates a new signing key on each start, and keeps the private key
// only in memory.
func (n *node) initTokens() error {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return fmt.Errorf("generate signing key: %w", err)
	}
	mac := n.cluster.MACKey()
	n.publicKey, n.keyID = public, auth.KeyID(n.cfg.NodeID, uint64(n.cluster.Lease().Boot))
	// Derive the issuer name from a cluster secret, so that the name is stable across restarts and unique to the cluster.
	issuer := sha256.Sum256(append([]byte("trunkline issuer "), mac[:]...))
	n.tokens, err = auth.NewTokens(auth.Config{
		Issuer: "trunkline-" + hex.EncodeToString(issuer[:8]), KeyID: n.keyID, Private: private,
		TTL: n.cfg.TokenTTL.Duration(), Clock: time.Now, Public: n.cluster.Key, AppKeys: n.apps.TokenKeys,
	})
	if err != nil {
		return err
	}
	isListed := func(app string) bool { return adminapi.IsListed(n.cluster.Table(), app) }
	n.providers, err = auth.NewProviders(auth.ProvidersConfig{
		MACKey: mac, AllowHosts: n.cfg.IssuerHosts, Clock: time.Now, Log: n.log, IsListed: isListed,
		OnRejected: func(app, method string, why *auth.Rejection) {
			kind := "ID token " + why.Claim
			if isListed(app) { // anyone can make up unlisted apps, so they share one limit
				kind += " " + app + " " + method
			}
			n.warnings.Log(slog.LevelWarn, kind, "rejected an ID token; see docs/build/logins.md", "app", app, "login", method, "claim", why.Claim, "reason", why.Reason)
		},
	})
	return err
}

func (n *node) initEdge() (err error) {
	s := n.cfg
	plainFrom, _ := parseNetworks("--plain-from", s.PlainFrom) // validated by Check
	cfg := edge.Default()
	cfg.Region, cfg.OpenApps = s.Region, s.Apps == "open"
	cfg.BackendWait, cfg.Hold = s.BackendWait.Duration(), s.Hold.Duration()
	cfg.Grace, cfg.LegacyGrace = s.Grace.Duration(), s.LegacyGrace.Duration()
	cfg.TunnelStall, cfg.PlainFrom = s.TunnelStall.Duration(), plainFrom
	cfg.FollowAfter, cfg.ExemptLoopback = s.FollowAfter.Duration(), n.dev != nil
	tunnels := tunnel.Default()
	if n.dev != nil {
		cfg.WaitForDebugger, tunnels.LegacyIdle = true, 24*time.Hour
	}
	n.tunnels = &tunnel.Counters{}
	tunnels.Log, tunnels.Counters, tunnels.OnWrongPort = n.log, n.tunnels, n.warnOfWrongPort
	tunnels.Nodes = &n.directory
	n.memory = pipe.NewBudget(s.bufferMemory())
	calls := routerCalls{nodes: n.cluster.Nodes()}
	n.mover = &moves.Mover{Cluster: n.cluster, Log: n.log}
	deps := edge.Deps{Placer: n.cluster, Log: n.log, Tunnel: tunnels, DialLink: n.cluster.DialLink, Probe: calls.probeBackend, Memory: n.memory}
	deps.Lease, deps.OnAttached, deps.OnPause = n.cluster.Deadline(), n.onAttached, n.history.RecordPause
	n.departure = departure{cluster.NewStanding(n.cluster), n.log}
	deps.Follow, deps.Gate = n.mover.Follow, n.departure
	var recorder client.Recorder
	if n.usage != nil {
		deps.OnHold, recorder = n.recordHold, sessionRecorder{n}
	}
	n.router, err = edge.New(cfg, deps)
	if err != nil {
		return err
	}
	n.mover.Router = n.router
	n.scaling = scaling.New(s.NodeID, n.cluster, n.router.Demand)
	public := api.Deps{
		Tokens: n.clientTokens(), Providers: n.providers, Logins: n.logins, Apps: n.apps, Rooms: api.WithPeerLobbies(n.router, calls.peerLobbies),
		Keys: n.publicKeys, Ready: n.checkReady, Regions: n.regions, Clock: time.Now, Log: n.log, Memory: n.memory,
		IsListed: n.cluster.Table().IsListed,
	}
	if len(n.sockets.udp["quic"]) > 0 {
		public.WebTransport = n.certificateHash
	}
	n.endpoints, err = api.New(api.Config{
		Listed: s.Apps == "listed", PublicURL: s.PublicURL,
		LoginsPerSecond: float64(s.LimitLoginsPerIP), ExemptLoopback: n.dev != nil,
	}, public)
	if err != nil {
		return err
	}
	clients := client.Default()
	clients.PlainHTTP, clients.PlainFrom, clients.URLTokens = s.TLS != "on", plainFrom, s.URLTokens
	clients.PathPrefix = n.endpoints.PathPrefix()
	clients.ProxyFrom, _ = parseNetworks("--proxy-from", s.ProxyFrom) // validated by Check
	clients.ProxyHTTP, clients.ProxyTCP = s.ProxyProtocol == "all", s.ProxyProtocol != "none"
	clients.ConnsPerIP, clients.ConnsPerApp, clients.ExemptLoopback = s.LimitConnsPerIP, s.LimitConnsPerApp.resolve(descriptorLimit()), n.dev != nil
	if clients.ConnsPerApp > 0 {
		clients.UnlistedConns = max(clients.ConnsPerApp, ConnLimit(halfOfDescriptors).resolve(descriptorLimit()))
	}
	clients.MessagesPerSecond, clients.BytesPerSecond = s.LimitMessages, int(s.LimitBytes)
	n.rtts = nearest.New(s.NodeID, time.Now)
	n.rttTopic = n.spread.Add("rtts", nearest.Log{Map: n.rtts})
	n.client, err = client.New(clients, client.Deps{
		Router: n.router.ForClients(), Auth: tokenVerifier{n.clientTokens(), n.checkClusterReady}, Policy: n.apps.Limits,
		Handler: n.clientHandler(), TLS: n.tls, Log: n.log, Memory: n.memory, OnRTT: n.rtts.Record, OnWrongPort: n.warnOfWrongPort,
		Recorder: recorder, Nodes: &n.directory, IsListed: n.cluster.Table().IsListed,
	})
	return err
}

func (n *node) onAttached(id wire.BackendID) {
	n.warnOfBackendMistakes(id)
	n.recordAttachment(id)
}

func (n *node) warnOfBackendMistakes(id wire.BackendID) {
	backend, ok := n.cluster.Table().Backend(id)
	if !ok {
		return
	}
	if err := apps.CheckLogin(backend.Login); err != nil {
		app := backend.App.String()
		n.warnings.Log(slog.LevelWarn, "login "+app, "ignoring a backend's invalid login settings; see docs/build/logins.md", "app", app, "err", err)
	}
	if n.dev != nil {
		n.warnOfMistypedSecret(backend.App)
	}
}

func (n *node) initDNS() (err error) {
	s := n.cfg
	if s.DNSZone == "" {
		return nil
	}
	cfg := dns.Config{
		Zone: s.DNSZone, Node: s.NodeID, Nodes: n.publicNodes, Learned: n.rtts, Locations: s.locations,
		Secret: n.cluster.MACKey(), Log: n.log, Now: time.Now,
	}
	if cfg.Overrides, cfg.NameServers, err = s.parseDNSFlags(); err != nil {
		return err
	}
	cfg.Challenges = func(name string) []string { return certs.Challenges(n.cluster, name) }
	n.dns, err = dns.New(cfg)
	return err
}

// publicKeys returns the public keys that verify user tokens, indexed by key ID. The JWKS endpoint publishes them.
func (n *node) publicKeys() map[string]ed25519.PublicKey {
	out := make(map[string]ed25519.PublicKey)
	for _, k := range n.cluster.Keys() {
		out[k.ID] = ed25519.PublicKey(k.Public[:])
	}
	return out
}

// tokenVerifier adapts [auth.Tokens] for use as the Auth field of [client.Deps].
type tokenVerifier struct {
	tokens            api.Tokens
	checkClusterReady func() error
}

func (v tokenVerifier) Verify(token []byte) (client.Claims, error) {
	got, err := v.tokens.Verify(token)
	if errors.Is(err, auth.RefusedKey) && v.checkClusterReady() != nil {
		return client.Claims{}, client.ErrKeysOutdated
	}
	if err != nil {
		return client.Claims{}, explainRejectedToken(err)
	}
	app, err := wire.ParseAppID(got.App)
	if err != nil {
		return client.Claims{}, fmt.Errorf("parse token audience: %w", err)
	}
	return client.Claims{App: app, User: got.ID, Name: got.Name, Room: got.Room, Data: got.Data, Expires: got.Expires}, nil
}

// explainRejectedToken adds the next step to an error of [auth.Tokens.Verify]. An unknown key and a wrong signature share
// one text, so that the text does not reveal which apps exist.
func explainRejectedToken(err error) error {
	switch {
	case errors.Is(err, auth.RefusedTime):
		return client.TokenError("The token has expired, is not valid yet or lasts too long; get a new token, and check the issuer's clock")
	case errors.Is(err, auth.RefusedKey), errors.Is(err, auth.RefusedSignature):
		return client.TokenError("The token is signed with an unknown key; log in again, or issue the token with this app's secret")
	case errors.Is(err, auth.RefusedClaims):
		return client.TokenError("A claim of the token is missing or too long; check aud, exp, sub (255 bytes), name (256), room (64) and data (1024)")
	}
	return err
}
