package owner

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// registerRate is the maximum number of registrations per second for one app. Each registration costs a commit.
	registerRate     = 100
	registerAttempts = 5
	probeTimeout     = 3 * time.Second
)

// ServeTunnel registers a backend and serves its tunnel until the tunnel ends.
func (o *Owner) ServeTunnel(ctx context.Context, reg *tunnel.Registration, conn tunnel.Tunnel, remote net.Addr) {
	app, refusal := o.authenticate(reg)
	if refusal != "" && o.mayAwaitRestore(reg) {
		conn.Close(refusedEmptyCluster) // this reason lets a native backend retry
	} else if refusal != "" {
		conn.Close(wire.CodeUnknownApp.String()) // this code stops a native backend from retrying
		if reg.ExistingApp {
			return // the backend has only asked, and tries its next secret
		}
	} else if !o.env.AdmitsTunnel() {
		refusal = refusedDraining
		conn.Close(wire.CodeRestart.String()) // this code lets a native backend keep its previous tunnel
	} else if refusal = o.registerAndRun(ctx, app, reg, conn, remote); refusal != "" {
		conn.Close(refusal)
	}
	if refusal != "" {
		o.logRefusal(remote, refusal, "app", app.String())
	}
}

// refusedEmptyCluster is the reason that a backend gets while mayAwaitRestore is true.
const refusedEmptyCluster = "cluster_has_no_apps"

// mayAwaitRestore reports whether a rejected backend may belong to a lost cluster whose snapshot is not restored yet: the backend has
// registered before, and this cluster has never had an app. A backend that starts with a wrong secret fails its first registration.
func (o *Owner) mayAwaitRestore(reg *tunnel.Registration) bool {
	isReturning := reg.Attempt > 1 || reg.RoomsUnread || len(reg.KeptRooms) > 0
	return isReturning && !reg.ExistingApp && !o.env.Table.HasHadApps()
}

// authenticate returns the app that the registration's secret belongs to. If it rejects the secret, refusal holds the
// reason.
func (o *Owner) authenticate(reg *tunnel.Registration) (app wire.AppID, refusal string) {
	table, secret := o.env.Table, string(reg.Secret)
	hash := sha256.Sum256([]byte(secret))
	app = wire.AppIDOf(secret)
	if reg.AppID != (wire.AppID{}) && reg.AppID != app {
		// Only an app's first secret hashes to the app's ID, so look for this secret among the additional secrets of
		// reg.AppID.
		if entry, ok := table.App(reg.AppID); ok && entry.HasSecret(hash) {
			return reg.AppID, ""
		}
		return reg.AppID, refusedMismatch
	}
	if entry, ok := table.App(app); ok && entry.Listed {
		if entry.HasSecret(hash) {
			return app, ""
		}
		return app, refusedApp // the app's first secret was removed
	}
	if listed, ok := table.AppBySecret(hash); ok { // the backend sent an additional secret without the app's ID
		return listed, ""
	}
	if _, exists := table.App(app); o.env.Config.OpenApps && secret != "" && (exists || !reg.ExistingApp) {
		return app, ""
	}
	return app, refusedApp
}

func (o *Owner) registerAndRun(ctx context.Context, app wire.AppID, reg *tunnel.Registration, conn tunnel.Tunnel, remote net.Addr) (refusal string) {
	cfg := &o.env.Config
	if !o.appTunnels.Acquire(app, cfg.TunnelsPerApp) {
		return refusedQuota
	}
	defer o.appTunnels.Release(app)

	// A single machine can register any number of unlisted apps, so also limit their tunnels per address.
	entry, _ := o.env.Table.App(app)
	if addr := ratelimit.Addr(remote); !entry.Listed && addr.IsValid() && !(cfg.ExemptLoopback && addr.IsLoopback()) {
		if !o.addrTunnels.Acquire(ratelimit.Host(addr), cfg.TunnelsPerAddr) {
			return refusedQuota
		}
		defer o.addrTunnels.Release(ratelimit.Host(addr))
	}
	if !entry.Listed {
		if !o.unlistedTunnels.Acquire(struct{}{}, max(cfg.TunnelsPerApp, cfg.MaxTunnels/2)) {
			return refusedQuota
		}
		defer o.unlistedTunnels.Release(struct{}{})
	}
	if !o.registrations.Allow(app, time.Now()) {
		return refusedRate
	}
	defer o.trackConn(conn)()

	t := &Tunnel{
		Conn: conn, RemoteAddr: remote.String(), Version: reg.Version,
		env: o.env, owner: o, named: reg.Named, maxMessage: reg.MaxMessage, store: reg.Store, batch: room.NewBatch(o.env, app),
		isolation: room.NewIsolator(), ended: make(chan struct{}),
	}
	t.tracer.init(t, len(reg.KeptRooms) > 0)
	t.failures.init(t)
	if refusal = o.register(ctx, app, reg, t); refusal == "" {
		t.run(ctx, reg.KeptRooms)
	}
	return refusal
}

// trackConn adds conn to the connections that the node notifies when draining and closes when stopping.
func (o *Owner) trackConn(conn tunnel.Tunnel) (untrack func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.conns[conn] = struct{}{}
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.conns, conn)
	}
}

// register commits the backend to the table, and sets t's backend and generation. On failure it returns the reason to reject
// the tunnel.
func (o *Owner) register(ctx context.Context, app wire.AppID, reg *tunnel.Registration, t *Tunnel) (refusal string) {
	p := Process{app, reg.BackendName, reg.Kind == tunnel.Native, reg.Incarnation}
	q := placement.RegisterRequest{
		App: app, BackendName: p.Name, Native: p.Native, Incarnation: p.Incarnation, Attempt: reg.Attempt,
		Region: o.regionOf(p, reg), Capacity: reg.Capacity, Login: reg.Login, Version: reg.Version, Store: reg.Store,
	}
	for _, h := range reg.KeptRooms {
		q.Holds = append(q.Holds, wire.Held(h))
	}
	if q.Secret = placement.SecretOf(string(reg.Secret)); q.Secret.Hash == app {
		q.Key = q.Secret.Key
	}
	for range registerAttempts {
		previous, known := o.lookupProcess(p)
		if known {
			if refusal := o.replacePreviousTunnel(ctx, &previous); refusal != "" {
				return refusal
			}
			q.Replace, q.ReplaceGen = previous.ID, previous.Gen
		}
		got, err := o.commitRegistration(ctx, p, q)
		if held, ok := errors.AsType[*placement.HeldError](err); ok {
			q.Replace, q.ReplaceGen = held.Backend, held.Gen
			continue
		}
		if err != nil {
			o.env.CountFailedProposal(err)
			if o.env.MayLog("register", app.String()) {
				o.env.Log.Error("registering a backend failed", "app", app.String(), "name", fmt.Sprintf("%.256s", p.Name), "err", err)
			}
			return refusedTable
		}
		if t.backend = o.findOrAdd(got.Backend); t.backend == nil {
			return refusedTable
		}
		t.TunnelID = TunnelID{got.Backend, got.Gen}
		t.Grace = t.backend.graceFor(reg)
		t.driver = t.backend.protocol.Drive(t, p, got.Reattached && previous.Node != o.env.Node)
		return ""
	}
	return refusedNameInUse
}

// commitRegistration proposes a registration. While the call runs, an expiring grace period does not mark the backend as
// gone.
func (o *Owner) commitRegistration(ctx context.Context, p Process, q placement.RegisterRequest) (placement.Attached, error) {
	o.registering.Acquire(p, 0)
	defer o.registering.Release(p)
	return o.env.Placer.Register(ctx, q)
}

// replacePreviousTunnel lets a backend's new tunnel take over, or returns the reason to reject the new tunnel.
func (o *Owner) replacePreviousTunnel(ctx context.Context, previous *placement.Backend) (refusal string) {
	p, onPeer, old := ProcessOf(previous), o.Remote.IsPeer(previous.Node), o.Tunnel(previous.ID)
	isAlive := func() bool {
		if onPeer {
			return o.Remote.Probe(ctx, previous)
		}
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return old != nil && old.Conn.Probe(ctx) == nil
	}
	switch {
	case o.ProtocolOf(p).RefusesTakeover(ctx, p, isAlive):
		return refusedNameInUse
	case onPeer:
		o.env.Stats.Takeovers.Add(1) // the peer closes its tunnel when the table changes
	case old != nil && !old.closeForTakeover(ctx):
		return refusedDraining
	}
	return ""
}
