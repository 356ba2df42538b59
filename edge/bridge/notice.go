package bridge

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/link"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/crashes"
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

// HandleNotice handles a notice from a peer without blocking. It passes reports of unacknowledged messages and of crashes to the room
// registry. Any other notice goes to OnNotice, and then wakes the callers of AwaitPeers.
func (b *Bridge) HandleNotice(from wire.LeaseID, notice []byte) {
	if app, backend, report, ok := decodeInFlight(notice); ok {
		b.rooms.InFlight.Add(app, backend, report)
		return
	}
	if len(notice) > 0 && notice[0] == noticeCrash {
		if report, ok := crashes.Decode(notice[1:]); ok {
			b.rooms.Crashes.Add(report, time.Now())
		}
		return
	}
	if len(notice) > 0 && notice[0] == noticeCulprit {
		if report, ok := crashes.DecodeCulprit(notice[1:]); ok {
			b.rooms.Crashes.Add(report, time.Now())
		}
		return
	}

	b.OnNotice(from, notice)
	b.peersChanged.Broadcast()
}

// AwaitPeers returns true as soon as the callback missing is false for every peer, or false after the timeout or once ctx ends. It checks
// again after each change of the peers, and after each call of OnNotice.
func (b *Bridge) AwaitPeers(ctx context.Context, timeout time.Duration, missing func(wire.LeaseID) bool) bool {
	return chans.WaitUntil(ctx, timeout, b.peersChanged.Next, func() bool { return !slices.ContainsFunc(b.peers(), missing) })
}

// An "in flight" notice lists the messages that a native backend had not acknowledged when its tunnel ended. These are its kind and sizes.
//
//	in flight  u8 3 | 32 bytes app | u64 backend | repeated: 16 bytes sender, u64 epoch, u64 first, u64 last
const (
	noticeInFlight byte = 3
	// inFlightLevel is the feature level from which all nodes know the "in flight" notice.
	inFlightLevel = 3

	inFlightHeader = 41
	inFlightSize   = 40
)

// AnnounceInFlight sends all peers the messages that a backend had not acknowledged when its tunnel ended, in as many notices as needed.
// It does nothing below inFlightLevel.
func (b *Bridge) AnnounceInFlight(app wire.AppID, backend wire.BackendID, report []room.InFlight) {
	if b.env.Table.Level() < inFlightLevel {
		return
	}

	peers := b.peers()
	parts := slices.Collect(slices.Chunk(report, (link.MaxNotice-inFlightHeader)/inFlightSize))
	if len(parts) == 0 {
		parts = append(parts, nil)
	}

	for _, part := range parts {
		notice := appendInFlight(nil, app, backend, part)
		for _, peer := range peers {
			b.Notify(peer, backend, notice)
		}
	}
}

func appendInFlight(b []byte, app wire.AppID, backend wire.BackendID, report []room.InFlight) []byte {
	b = binary.BigEndian.AppendUint64(append(append(b, noticeInFlight), app[:]...), uint64(backend))
	for _, f := range report {
		b = binary.BigEndian.AppendUint64(append(b, f.Sender[:]...), uint64(f.Epoch))
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, f.First), f.Last)
	}
	return b
}

func decodeInFlight(b []byte) (app wire.AppID, backend wire.BackendID, report []room.InFlight, ok bool) {
	if len(b) < inFlightHeader || b[0] != noticeInFlight || (len(b)-inFlightHeader)%inFlightSize != 0 {
		return app, 0, nil, false
	}
	for f := range slices.Chunk(b[inFlightHeader:], inFlightSize) {
		report = append(report, room.InFlight{
			Sender: room.Sender(f), Epoch: wire.Epoch(binary.BigEndian.Uint64(f[16:])),
			First: binary.BigEndian.Uint64(f[24:]), Last: binary.BigEndian.Uint64(f[32:]),
		})
	}
	return wire.AppID(b[1:]), wire.BackendID(binary.BigEndian.Uint64(b[33:])), report, true
}

// noticeCrash is the kind of a notice that carries a part of a crashes.Report. It needs placement.CrashesLevel.
const noticeCrash byte = 5

// noticeCulprit is the kind of a notice that carries a report's crashes.Culprit. A node of version 0.7.0 discards it.
const noticeCulprit byte = 7

// AnnounceCrash sends all peers a report about rooms that may have crashed a backend, in as many notices as needed.
func (b *Bridge) AnnounceCrash(report crashes.Report) {
	peers := b.peers()
	notices := report.Encode([]byte{noticeCrash}, link.MaxNotice)
	if report.Culprit.Function != "" {
		notices = append(notices, report.AppendCulprit([]byte{noticeCulprit}))
	}
	for _, notice := range notices {
		for _, peer := range peers {
			b.Notify(peer, report.Backend, notice)
		}
	}
}
