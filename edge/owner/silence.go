package owner

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file decides how long a silent backend keeps its rooms. Its process may only be paused, and may have the only copy of
// them. So the node takes the rooms only if another backend can run them, or after Config.Hold.
//
// These rules only delay the end of a backend, so they cannot give a room two backends. Its lease expires as usual.

const (
	// replacementPoll is the time between two searches for a backend that can replace a silent one.
	replacementPoll = 100 * time.Millisecond
	// maxProbes limits the backends that one search probes, and replacementTimeout limits the wait for one on this node.
	maxProbes          = 3
	replacementTimeout = time.Second
)

// watchSilence decides when the tunnel of a silent backend stays open. It must precede Conn.Run.
func (t *Tunnel) watchSilence() {
	if t.Conn.Kind() != tunnel.Native {
		return
	}
	if t.env.Config.WaitForDebugger {
		t.debug = new(debugWait)
		t.debug.heard(t.env.Table)
	}
	t.Conn.KeepIfSilent(func() bool {
		canRegister := t.env.Lease.Held() && t.env.Gate.HearsLeader()
		servesWithoutQuorum := !canRegister && t.env.Permit(t.backend.App).Exempt()
		return servesWithoutQuorum || t.awaitsDebugger()
	})
}

// awaitReplacement blocks while a silent backend has rooms that no other backend can run. It returns at the end of the hold, or
// once the backend has reattached.
//
// Backends on one machine pause and continue together. So if the replacement has only just appeared, the silent backend gets
// another grace period to follow it.
func (b *backend) awaitReplacement(ctx context.Context, gen wire.Gen) {
	e, since := b.owner.env, b.silentSince.Load()
	if since == nil {
		return
	}
	ctx, cancel := context.WithDeadline(ctx, since.Add(e.Config.Hold))
	defer cancel()
	for waited := false; ctx.Err() == nil; chans.Sleep(ctx, replacementPoll) {
		if entry, live := e.LiveBackend(b.id); !live || entry.Gen != gen || entry.Rows == 0 || b.tunnel.Load() != nil {
			return
		}
		e.Placer.Report(b.id, wire.LoadDegraded, 0) // new rooms go to other backends meanwhile
		var others []placement.Candidate
		if !b.owner.RoomsEnd(b.App) {
			others = b.replacements()
		}
		rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		for _, other := range others[:min(len(others), maxProbes)] {
			if b.owner.responds(ctx, other.ID) {
				if waited {
					chans.Sleep(ctx, e.Config.Grace)
				}
				return
			}
		}
		if !waited {
			waited = true
			b.logger().Warn("a silent backend keeps its rooms, because no other backend can run them", "hold", e.Config.Hold)
		}
	}
}

// replacements returns the other backends that the table allows to take b's rooms.
func (b *backend) replacements() []placement.Candidate {
	all := slices.DeleteFunc(b.owner.env.Table.Candidates(b.App, nil), func(c placement.Candidate) bool { return c.ID == b.id || c.Draining })
	if len(all) == 0 {
		return nil
	}
	version := b.requiredVersion()
	return slices.DeleteFunc(all, func(c placement.Candidate) bool { return version != "" && c.Version != version })
}

// requiredVersion returns the backend's version if all its rooms in use require it, and otherwise "".
func (b *backend) requiredVersion() (version string) {
	for _, h := range b.allRooms() {
		row := b.owner.rooms.Row(h.room.Key)
		if !row.VersionRequired {
			return ""
		}
		version = row.Version
	}
	return version
}

// responds reports whether a backend answers a heartbeat. Backends on one machine often pause together. If it has no
// heartbeats, its entry in the table suffices.
func (o *Owner) responds(ctx context.Context, id wire.BackendID) bool {
	entry, live := o.env.LiveBackend(id)
	if !live || !o.TraitsOf(&entry).Heartbeats {
		return live
	}
	if o.Remote.IsPeer(entry.Node) {
		return o.Remote.MayRespond(ctx, &entry)
	}
	ctx, cancel := context.WithTimeout(ctx, replacementTimeout)
	defer cancel()
	t := o.Tunnel(id)
	return t != nil && t.Conn.Probe(ctx) == nil
}
