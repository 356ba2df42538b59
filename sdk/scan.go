package sdk

import (
	"context"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file responds to the checks with which the cluster scans the store. sdk/js/backend/commit/scan.js is its twin.

// describeStore responds to wire.CheckStore.
func (b *Backend) describeStore() checkResult {
	var traits wire.StoreTraits
	if _, ok := b.cfg.Store.(store.FolderLister); ok {
		traits |= wire.StoreListsRooms
	}
	if _, ok := b.cfg.Store.(store.Dir); ok {
		traits |= wire.StoreIsDirectory
	}
	return checkResult{wire.CheckedStored, []byte{byte(traits)}}
}

// scanStore responds to wire.CheckScan.
func (att *attachment) scanStore(ctx context.Context, from wire.RoomID) checkResult {
	if att.b.scanner == nil {
		return checkResult{}
	}

	page, err := att.b.scanner.Page(ctx, att.tun.App(), from)
	if err == nil {
		return checkResult{wire.CheckedStored, page.Append(nil)}
	}
	if ctx.Err() == nil {
		att.b.cfg.Log.Warn("cannot scan the store for alarms and unsent posts; the cluster will retry", "err", err)
	}
	return checkResult{outcome: wire.CheckedUnreadable}
}
