package cluster

import (
	"context"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// BeginScan starts the scan of a backend's store, unless it has already begun. It returns placement.ErrStale if the backend is gone, or
// its app has another store.
func (p *Proposer) BeginScan(ctx context.Context, id wire.BackendID) error {
	return wrapf(outcomeError(p.commit(ctx, &placement.BeginScan{Backend: id})), "begin the scan of backend %d's store", id)
}

// RecordScan commits a page of a store's scan. It returns placement.ErrStale if the scan has moved on or was discarded, and
// placement.ErrFull if the app's room limit has stopped it within the page.
func (p *Proposer) RecordScan(ctx context.Context, page *placement.RecordScan) error {
	return wrapf(outcomeError(p.commit(ctx, page)), "record a page of the store scan")
}
