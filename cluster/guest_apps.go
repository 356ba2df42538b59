package cluster

import (
	"context"
	"errors"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// RecordGuestApps records which apps of an earlier release have allowed guests, unless a node has done so. These keep allowing guests by
// default. Call it before PutKey and PutApp. If the table has no space for the record, it logs a warning.
func (p *Proposer) RecordGuestApps(ctx context.Context, allowedGuests func(login []byte) bool) error {
	for _, cmd := range p.table.RecordGuestApps(allowedGuests) {
		err := outcomeError(p.commit(ctx, cmd))
		if errors.Is(err, placement.ErrFull) {
			p.log.Warn("the table's records are full, so new apps allow guests by default; remove a webhook or a share link, and restart a node")
			return nil
		}
		if err != nil {
			return wrapf(err, "record the apps that allow guests by default")
		}
	}
	return nil
}

// forgetGuestApp keeps a new app from inheriting the guests of a deleted one with the same ID.
func (p *Proposer) forgetGuestApp(ctx context.Context, app wire.AppID) error {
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
