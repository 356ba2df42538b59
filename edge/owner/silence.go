package owner

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file decides how long a silent backend keeps its rooms. Its process may only be paused, and may have the only copy of the rooms.
// So the node takes the rooms only if another backend can run them, or after Config.Hold.
//
// These rules only delay the end of a backend, so they cannot give a room two backends. The backend's lease expires as usual.

const (
	// replacementPoll is the time between two searches for a backend that can replace a silent one.
	replacementPoll = 100 * time.Millisecond
	// maxProbes limits the backends that one search probes. replacementTimeout limits each probe of a backend that is attached to this node.
	maxProbes          = 3
	replacementTimeout = time.Second
)

// A replacementSearch looks for a backend that can run the rooms of a silent one. Its fields are constant.
type replacementSearch struct {
	env      *env.Env
	rooms    *room.Registry
	deps     *Deps
	backends *backendSet
	traitsOf func(*placement.Backend) Traits
}

// await blocks while a silent backend has rooms that no other backend can run, and keeps new rooms away from that backend meanwhile. It
// also returns once the silence has lasted for Config.Hold, or the backend has reattached or is gone.
func (r *replacementSearch) await(ctx context.Context, b *backend, gen wire.Gen) {
	e := r.env
	since := b.silentSince.Load()
	if since == nil {
		return
	}

	ctx, cancel := context.WithDeadline(ctx, since.Add(e.Config.Hold))
	defer cancel()
	waited := false
	for ctx.Err() == nil {
		if entry, live := e.LiveBackend(b.id); !live || entry.Gen != gen || entry.Rows == 0 || b.tunnel.Load() != nil {
			return
		}

		e.Placer.Report(b.id, wire.LoadDegraded, 0) // new rooms go to other backends meanwhile
		found := r.probeSome(ctx, b)
		if found {
			// If the replacement has only just appeared, wait for another grace period, in which the silent backend may continue too.
			// Backends on one machine pause and continue together.
			if waited {
				chans.Sleep(ctx, e.Config.Grace)
			}
			return
		}

		if !waited {
			waited = true
			b.logger().Warn("a silent backend keeps its rooms, because no other backend can run them", "hold", e.Config.Hold)
		}
		chans.Sleep(ctx, replacementPoll)
	}
}

// probeSome probes up to maxProbes random backends that could take b's rooms, and reports whether one responds. It returns false at once
// if the app's rooms end with their backend.
func (r *replacementSearch) probeSome(ctx context.Context, b *backend) bool {
	if r.deps.RoomsEnd(b.App) {
		return false
	}

	others := r.candidates(b)
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	for _, other := range others[:min(len(others), maxProbes)] {
		responded := r.responds(ctx, other.ID)
		if responded {
			return true
		}
	}
	return false
}

// candidates returns the app's other backends that could take b's rooms: those that are open or on standby, and have the version that all of
// b's rooms require, if there is one.
func (r *replacementSearch) candidates(b *backend) []placement.Candidate {
	all := slices.DeleteFunc(r.env.Table.Candidates(b.App, nil), func(c placement.Candidate) bool { return c.ID == b.id || !c.IsUsable() })
	if len(all) == 0 {
		return nil
	}
	version := r.requiredVersion(b)
	return slices.DeleteFunc(all, func(c placement.Candidate) bool { return version != "" && c.Version != version })
}

// requiredVersion returns the backend's version if all its rooms in use require it, and otherwise "".
func (r *replacementSearch) requiredVersion(b *backend) (version string) {
	for _, h := range b.allRooms() {
		row := r.rooms.Row(h.room.Key)
		if !row.VersionRequired {
			return ""
		}
		version = row.Version
	}
	return version
}

// responds probes a backend, and reports whether it answers. The probe is needed because backends on one machine often pause together. For
// a backend without heartbeats, a live entry in the table suffices, and for one on a peer, Remote.MayRespond decides.
func (r *replacementSearch) responds(ctx context.Context, id wire.BackendID) bool {
	entry, live := r.env.LiveBackend(id)
	if !live || !r.traitsOf(&entry).Heartbeats {
		return live
	}

	if r.deps.Remote.IsPeer(entry.Node) {
		return r.deps.Remote.MayRespond(ctx, &entry)
	}

	ctx, cancel := context.WithTimeout(ctx, replacementTimeout)
	defer cancel()
	t := r.backends.Tunnel(id)
	if t == nil {
		return false
	}
	err := t.Conn.Probe(ctx)
	return err == nil
}

// debugWait implements Config.WaitForDebugger for one tunnel. The tunnel of a silent backend stays open, so Config.Hold does not limit its
// sessions' wait. The wait ends when a new backend attaches during the silence, because the developer has started that one instead.
// It is safe for concurrent use.
type debugWait struct {
	heardAt atomic.Uint64 // the table's index at the backend's last heartbeat
	stopped atomic.Bool   // the backend has been silent since that heartbeat
}

// heard marks the backend as no longer silent after a heartbeat. It stores the table's current Raft index, by which isReplaced recognizes
// backends that attach later.
func (d *debugWait) heard(index uint64) {
	d.heardAt.Store(index)
	d.stopped.Store(false)
}

// noteSilence marks the backend as silent, and reports whether it was not marked yet.
func (d *debugWait) noteSilence() (isNew bool) { return !d.stopped.Swap(true) }

// isStopped reports whether the backend is marked as silent, so that the node waits for it as for one that is stopped in a debugger.
func (d *debugWait) isStopped() bool { return d.stopped.Load() }

// isReplaced reports whether one of the candidate backends has first registered after the silent backend's last heartbeat. It compares
// their IDs with the table's index at that heartbeat, because a backend's ID is the index of its first registration.
func (d *debugWait) isReplaced(candidates []placement.Candidate) bool {
	return slices.ContainsFunc(candidates, func(c placement.Candidate) bool { return uint64(c.ID) > d.heardAt.Load() })
}
