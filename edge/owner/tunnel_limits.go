package owner

import (
	"net/netip"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

// registerRate is the maximum number of registrations per second for one app. Each registration costs a commit.
const registerRate = 100

// tunnelLimits limits the number of a node's authenticated tunnels, and the rate at which they register. It is safe for concurrent use.
type tunnelLimits struct {
	config *env.Config // constant

	perApp   ratelimit.Quota[wire.AppID]    // counts all tunnels
	perAddr  ratelimit.Quota[netip.Prefix]  // counts the tunnels of unlisted apps, because one machine can register any number of such apps
	unlisted ratelimit.Quota[struct{}]      // counts the tunnels of all unlisted apps together
	rate     *ratelimit.Buckets[wire.AppID] // is charged only for a tunnel that is within the quotas
}

func newTunnelLimits(cfg *env.Config) *tunnelLimits {
	return &tunnelLimits{config: cfg, rate: ratelimit.NewBuckets[wire.AppID](registerRate, 2*max(cfg.TunnelsPerApp, 2*registerRate))}
}

// within counts a tunnel against its app's limit while serve runs, and returns serve's result. A tunnel of an unlisted app also counts
// against the limits of its address and of all unlisted apps. Above one of these limits or the app's rate of registrations, within returns
// the reason for the refusal without calling serve.
func (l *tunnelLimits) within(app wire.AppID, isListed bool, addr netip.Addr, serve func() (refusal string)) (refusal string) {
	cfg := l.config
	ok := l.perApp.Acquire(app, cfg.TunnelsPerApp)
	if !ok {
		return refusedQuota
	}
	defer l.perApp.Release(app)

	isExempt := !addr.IsValid() || cfg.ExemptLoopback && addr.IsLoopback()
	if !isListed && !isExempt {
		// One machine can register any number of unlisted apps, so the limit for each app does not bound its tunnels.
		ok = l.perAddr.Acquire(ratelimit.Host(addr), cfg.TunnelsPerAddr)
		if !ok {
			return refusedQuota
		}
		defer l.perAddr.Release(ratelimit.Host(addr))
	}

	if !isListed {
		ok = l.unlisted.Acquire(struct{}{}, max(cfg.TunnelsPerApp, cfg.MaxTunnels/2))
		if !ok {
			return refusedQuota
		}
		defer l.unlisted.Release(struct{}{})
	}

	ok = l.rate.Allow(app, time.Now())
	if !ok {
		return refusedRate
	}
	return serve()
}
