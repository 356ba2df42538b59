package commit

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/claims"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// sdk/js/backend/commit/guard.js has the same rules and times.
const (
	// releaseTime is how long a backend waits for the removal of its claim.
	releaseTime = time.Second
	// detachedTime is how long a backend keeps its claim without a lease, so that an outage of its nodes does not admit another cluster.
	detachedTime = 5 * time.Minute
	// sweptClaims is the number of its own cluster's claims that a starting backend probes, so that those of crashed backends do not pile up.
	sweptClaims = 4
)

// ErrStoreInUse means that another live cluster uses the store.
var ErrStoreInUse = errors.New("the store is in use by another cluster")

// GuardConfig connects a Guard to its backend.
type GuardConfig struct {
	// MakesNoClaim is for the test kit. Its backend respects claims but makes none, because parallel tests may share a store.
	MakesNoClaim bool
	HasLease     func() bool
	// Responds reports whether the backend now looks for probes, which keeps a database awake.
	Responds func() bool
	// Stop receives an ErrStoreInUse, and must stop the backend.
	Stop func(error)
}

// Guard keeps a backend out of a store that another live cluster uses. Its methods must not run concurrently.
type Guard struct {
	GuardConfig
	monitor *StoreMonitor
	bucket  store.Bucket // without the monitor, because the guard's calls say nothing about the store's health
	log     *slog.Logger
	id      string
	storeID wire.StoreID

	// These fields describe the backend's membership of its current cluster.
	cluster wire.Incarnation
	stop    context.CancelFunc
	ended   chan struct{}
}

// admission is what the rooms' calls wait for. It ends with errAdmitted, or with the reason why they must fail.
type admission struct{ context.Context }

var errAdmitted = errors.New("admitted")

// NewGuard returns a guard for one run of a backend whose store has passed [StoreMonitor.Check].
func NewGuard(m *StoreMonitor, cfg GuardConfig) *Guard {
	m.admission.Store(nil)
	limit := func(ctx context.Context, _ callKind, call func(context.Context) error) error {
		ctx, cancel := m.limitCall(ctx)
		defer cancel()
		return call(ctx)
	}
	return &Guard{
		GuardConfig: cfg, monitor: m, bucket: watchedBucket{m.bucket, limit}, log: m.health.log,
		id: fmt.Sprintf("%016x", rand.Uint64()), storeID: m.identity.id,
	}
}

// Enter holds back the rooms' calls until the backend may use the store for a cluster, and then keeps a claim until ctx ends. It does not
// block, and does nothing if the cluster is unknown or unchanged.
func (g *Guard) Enter(ctx context.Context, cluster wire.Incarnation) {
	if cluster == (wire.Incarnation{}) || cluster == g.cluster {
		return
	}

	former, ended := *g, make(chan struct{})
	ctx, stop := context.WithCancel(ctx)
	g.cluster, g.stop, g.ended = cluster, stop, ended
	decided, decide := context.WithCancelCause(ctx)
	pending := &admission{decided}
	g.monitor.admission.Store(pending)

	go func() {
		defer close(ended)
		former.Leave()
		own := claims.Claim{Cluster: hex.EncodeToString(cluster[:]), Backend: g.id}
		siblings, err := g.admit(ctx, own)
		if errors.Is(err, ErrStoreInUse) {
			g.Stop(err)
		}
		if err != nil {
			decide(err)
			return
		}

		g.monitor.admission.CompareAndSwap(pending, nil)
		decide(errAdmitted)
		if !g.MakesNoClaim {
			g.keep(ctx, own, siblings)
		}
	}()
}

// Leave removes the backend's claim, so that a successor need not wait for it.
func (g *Guard) Leave() {
	if g.stop == nil {
		return
	}
	g.stop()
	select {
	case <-g.ended:
	case <-time.After(releaseTime):
	}
}

// awaitAdmission returns once the backend may use the store, or with the reason why it may not.
func (m *StoreMonitor) awaitAdmission(ctx context.Context) error {
	for pending := m.admission.Load(); pending != nil; pending = m.admission.Load() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-pending.Done():
		}
		if err := context.Cause(pending); !errors.Is(err, errAdmitted) && m.admission.Load() == pending {
			return err
		}
	}
	return nil
}

// admit waits until no other cluster has a claim, and returns the claims of the backend's own cluster. One of those admits the backend
// immediately, so that an intruder cannot keep a cluster from restarting its backends.
func (g *Guard) admit(ctx context.Context, own claims.Claim) ([]claims.Claim, error) {
	var warnOfWait sync.Once
	for hasWarned := false; ctx.Err() == nil; {
		siblings, foreign, err := g.list(ctx, own)
		if err == nil && (len(siblings) > 0 || len(foreign) == 0) {
			return siblings, nil
		}
		if err == nil {
			err = g.displace(ctx, own, foreign, &warnOfWait)
		}

		if errors.Is(err, ErrStoreInUse) {
			return nil, err
		} else if err != nil && ctx.Err() == nil {
			if !hasWarned {
				g.log.Warn("cannot check whether another cluster uses the store, retrying", "err", err)
			}
			hasWarned = true
			chans.Sleep(ctx, claims.RespondInterval)
		}
	}
	return nil, ctx.Err()
}

// list returns the claims of other backends, in the backend's own cluster and in others.
func (g *Guard) list(ctx context.Context, own claims.Claim) (siblings, foreign []claims.Claim, err error) {
	all, err := claims.List(ctx, g.bucket)
	for _, c := range slices.DeleteFunc(all, func(c claims.Claim) bool { return c.Backend == own.Backend }) {
		if c.Cluster == own.Cluster {
			siblings = append(siblings, c)
		} else {
			foreign = append(foreign, c)
		}
	}
	return siblings, foreign, err
}

// displace removes other clusters' claims, or fails with ErrStoreInUse if one of their holders responds and has its cluster.
func (g *Guard) displace(ctx context.Context, own claims.Claim, foreign []claims.Claim, warnOfWait *sync.Once) error {
	outcome, err := claims.Probe(ctx, g.bucket, foreign)
	switch live := outcome.Live; {
	case outcome.IsDetached:
		warnOfWait.Do(func() {
			g.log.Warn("a backend that uses the store has lost its cluster, so rooms wait for it to reconnect; if this cluster replaces that one, stop that backend",
				"host", live.Host, "other", live.ShortCluster(), "limit", detachedTime)
		})
		chans.Sleep(ctx, claims.RespondInterval) // lets other waiting backends see the response too
	case live != nil:
		return fmt.Errorf("%w: a backend on the host %q serves the cluster %s, and this backend's cluster is %s. "+
			"This backend has stopped, so that it does not damage that cluster's rooms. Give it a store of its own. "+
			"If this cluster replaces the other one, stop the other one's backends first", ErrStoreInUse, live.Host, live.ShortCluster(), own.ShortCluster())
	case len(outcome.Unresponsive) > 0:
		g.log.Warn("another cluster has used the store and does not respond, so this cluster takes it over", "other", outcome.Unresponsive[0].ShortCluster())
	}
	return err
}

// keep writes the claim, and responds to probes until ctx ends. It never stops the backend, and leaves the store's failures to the monitor.
func (g *Guard) keep(ctx context.Context, own claims.Claim, siblings []claims.Claim) {
	rand.Shuffle(len(siblings), func(i, j int) { siblings[i], siblings[j] = siblings[j], siblings[i] })
	for _, c := range siblings[:min(len(siblings), sweptClaims)] {
		go func() { _, _ = claims.Probe(ctx, g.bucket, []claims.Claim{c}) }()
	}

	var mayExist, isWritten bool
	var watching sync.Mutex
	for unleased := time.Duration(0); ; {
		if unleased >= detachedTime && mayExist { // the cluster may be gone
			isWritten = false
			mayExist = own.Remove(ctx, g.bucket) != nil
		} else if unleased < detachedTime && (!isWritten || (g.Responds() || unleased > 0) && own.IsProbed(ctx, g.bucket)) && g.hasOwnStore(ctx) {
			mayExist = true
			isWritten = own.Write(ctx, g.bucket, unleased > 0) == nil
			if watching.TryLock() {
				go func() {
					defer watching.Unlock()
					g.watchIntruder(ctx, own)
				}()
			}
		}

		if !chans.Sleep(ctx, claims.RespondInterval) {
			break
		}
		if unleased += claims.RespondInterval; g.HasLease() {
			unleased = 0
		}
	}

	if mayExist {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
		defer cancel()
		_ = own.Remove(ctx, g.bucket) // otherwise the next prober removes it
	}
}

// hasOwnStore prevents a claim in the empty directory below a lost mount, which would make that look like a used store.
func (g *Guard) hasOwnStore(ctx context.Context) bool {
	data, _ := g.bucket.Read(ctx, storeFolder, idFile)
	id, err := strconv.ParseUint(strings.TrimSpace(string(data)), 16, 32)
	return err == nil && wire.StoreID(id) == g.storeID
}

// watchIntruder reports another cluster's claims, and probes them until they are gone. Those of dead backends would admit that cluster again.
func (g *Guard) watchIntruder(ctx context.Context, own claims.Claim) {
	var report sync.Once
	for isRunning := true; isRunning; isRunning = chans.Sleep(ctx, claims.RespondInterval) {
		_, foreign, err := g.list(ctx, own)
		if err != nil {
			continue
		} else if len(foreign) == 0 {
			return
		}
		report.Do(func() {
			g.log.Error("another cluster has claimed the store too, and may take rooms from this one; stop the backends of one of them. "+
				"Their hosts are named in the files store/claim-*", "other", foreign[0].ShortCluster(), "own", own.ShortCluster())
		})
		_, _ = claims.Probe(ctx, g.bucket, foreign) // the next round retries
	}
}
