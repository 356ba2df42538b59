package bridge

import (
	"context"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/sleep"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file sends and receives notices, which are small messages between nodes outside any flow. A notice starts with its
// kind. Kinds 1 and 2 belong to the receiver of Bridge.OnNotice.

// Notify sends a notice to a peer, in order with the flushed frames of the flow to the backend.
func (b *Bridge) Notify(to wire.LeaseID, backend wire.BackendID, notice []byte) {
	if err := b.Links.Notify(to, backend, notice); err != nil {
		b.env.Log.Debug("sending a notice failed", "node", uint64(to), "backend", uint64(backend), "err", err)
	}
}

// FlushFlow writes the queued frames for a backend on a peer. It returns false while the flow is being replaced.
func (b *Bridge) FlushFlow(entry *placement.Backend) bool {
	if out := b.Find(entry.ID); out != nil {
		if !out.isOpenTo(entry.Node) {
			return false
		}
		out.near.Flush()
	}
	return true
}

// HandleNotice handles a notice from a peer without blocking.
func (b *Bridge) HandleNotice(from wire.LeaseID, notice []byte) {
	if app, backend, report, ok := decodeInFlight(notice); ok {
		b.rooms.Crashes.Add(app, backend, report)
		return
	}
	b.OnNotice(from, notice)
	b.signalPeersChanged()
}

// AwaitPeers waits until no peer is missing, and returns false after the timeout. It checks again after each change of the
// peers, and after each call of OnNotice.
func (b *Bridge) AwaitPeers(ctx context.Context, timeout time.Duration, missing func(wire.LeaseID) bool) bool {
	return sleep.Until(ctx, timeout, b.peersChanged, func() bool { return !slices.ContainsFunc(b.peers(), missing) })
}
