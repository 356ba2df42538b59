package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

var errGuestAppsUnrecorded = fmt.Errorf("%w: no space to record which apps allow guests; remove a webhook or a share link, and restart a node",
	placement.ErrFull)

// RecordGuestApps records which apps of an earlier release have allowed guests, unless a node has done so. These keep allowing guests by
// default. Call it before PutKey and PutApp. If the table has no space for the record, it logs a warning, and PutApp fails.
func (p *Proposer) RecordGuestApps(ctx context.Context, allowedGuests func(login []byte) bool) error {
	for _, cmd := range p.table.RecordGuestApps(allowedGuests) {
		err := outcomeError(p.commit(ctx, cmd))
		if errors.Is(err, placement.ErrFull) {
			p.guestAppsDidNotFit.Store(true)
			p.log.Warn("apps cannot be created", "err", errGuestAppsUnrecorded)
			return nil
		}
		if err != nil {
			return wrapf(err, "record the apps that allow guests by default")
		}
	}
	return nil
}

// forgetGuestApp keeps a new app from inheriting the guests of a deleted one with the same ID. It fails if the record did not fit,
// because every app allows guests by default until then.
func (p *Proposer) forgetGuestApp(ctx context.Context, app wire.AppID) error {
	if _, isRecorded := p.table.Record(placement.GuestAppsRecord); !isRecorded && p.guestAppsDidNotFit.Load() {
		return errGuestAppsUnrecorded
	}

	for {
		_, exists := p.table.App(app)
		cmd := p.table.ForgetGuestApp(app)
		if exists || cmd == nil {
			return nil
		}

		err := outcomeError(p.commit(ctx, cmd))
		if !errors.Is(err, placement.ErrStale) {
			return err
		}
	}
}
