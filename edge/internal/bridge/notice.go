package bridge

import (
	"context"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file sends and receives notices, which are small messages between nodes outside any flow. A notice starts with its
// kind. Kinds 1 and 2 belong to the receiver of Bridge.OnNotice.

// Notify sends a notice to a peer, in order with the flushed frames of the flow to the backend. A failure is only logged.
func (b *Bridge) Notify(to wire.LeaseID, backend wire.BackendID, notice []byte) {
	if err := b.Links.Notify(to, backend, notice); err != nil {
		b.env.Log.Debug("sending a notice failed", "node", uint64(to), "backend", uint64(backend), "err", err)
	}
}

// FlushFlow writes the queued frames of the flow to a backend on a peer. It returns true if it has done so, or if there is no such flow.
// It returns false, and writes nothing, if the flow has ended or leads to the backend's former node.
func (b *Bridge) FlushFlow(entry *placement.Backend) bool {
	if out := b.Find(entry.ID); out != nil {
		if !out.isOpenTo(entry.Node) {
			return false
		}
		out.near.Flush()
	}
	return true
}

// receiveNotice handles a notice from a peer, on the link's reader. A notice that says why rooms wait applies at once, and any other is
// handled after the frames that have arrived before it.
func (b *Bridge) receiveNotice(from wire.LeaseID, notice []byte) {
	if backend, reason, ok := decodeWait(notice); ok {
		b.handleWait(from, backend, reason)
		return
	}
	if backend, entries, ok := decodeStalls(notice); ok {
		b.handleStalls(from, backend, entries)
		return
	}
	b.postponed.inOrder(notice, func(notice []byte) { b.HandleNotice(from, notice) })
}

// HandleNotice handles a notice from a peer without blocking. It handles crash reports and their receipts itself. Any other notice
// goes to OnNotice, and then wakes the callers of AwaitPeers.
func (b *Bridge) HandleNotice(from wire.LeaseID, notice []byte) {
	isAboutCrash := len(notice) > 0 && (b.handleCrashNotice(notice[0], notice[1:]) || b.handleReceipt(from, notice[0], notice[1:]))
	if !isAboutCrash {
		b.OnNotice(from, notice)
		b.peersChanged.Broadcast()
	}
}

// AwaitPeers returns true as soon as the callback missing is false for every peer, or false after the timeout or once ctx ends. It checks
// again after each change of the peers, each receipt and each call of OnNotice.
func (b *Bridge) AwaitPeers(ctx context.Context, timeout time.Duration, missing func(wire.LeaseID) bool) bool {
	return chans.WaitUntil(ctx, timeout, b.peersChanged.Next, func() bool { return !slices.ContainsFunc(b.peers(), missing) })
}
