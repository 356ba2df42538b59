package sdk

import (
	"cmp"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/tunnel"
)

func checkGrace(grace time.Duration) error {
	if grace != 0 && grace < tunnel.MinGrace {
		return fmt.Errorf("sdk: BackendConfig.Grace must be at least %v, or 0 for the node's --grace, got %v", tunnel.MinGrace, grace)
	}
	return nil
}

func (b *Backend) warnIfGraceIsIgnored(a *registered) {
	if b.cfg.Grace == 0 || a.SupportsGrace() {
		return
	}
	b.graceWarning.Do(func() {
		b.cfg.Log.Warn("the node at " + a.addr.String() + " is too old for BackendConfig.Grace, so its own --grace applies; upgrade the node")
	})
}

// fitGrace lets the grace period of a new tunnel follow its round trip.
func (att *attachment) fitGrace() {
	att.tun.FitGrace(att.b.cfg.Grace, func(c tunnel.GraceChange) {
		att.b.fittedGrace.Store(int64(c.To))
		log, roundTrip := att.b.cfg.Log, c.RoundTrip.Round(time.Millisecond)
		switch {
		case c.To > c.From:
			log.Warn("the round trip to the node is too long for BackendConfig.Grace, so the backend asks for a longer grace period",
				"round_trip", roundTrip, "grace", c.To)
		case c.To < c.From:
			log.Info("the round trip to the node allows a shorter grace period again", "round_trip", roundTrip, "grace", c.To)
		default:
			log.Warn("the round trip to the node is too long for its --grace, so leases run out and rooms pause; raise --grace or use a nearer node",
				"round_trip", roundTrip)
		}
		if c.NeedsRegistration {
			chans.Wake(att.goAway)
		}
	})
}

// nextGrace returns the grace period for a registration. The lease from a tunnel that is still open must end within it.
func (b *Backend) nextGrace() time.Duration {
	return cmp.Or(time.Duration(b.fittedGrace.Load()), b.cfg.Grace)
}
