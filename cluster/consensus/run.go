package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const shutdownTimeout = 5 * time.Second

// Run runs raft until ctx ends, and then shuts it down. Meanwhile it takes snapshots, proposes empty entries on an idle leader, keeps the
// voters connected and watches for stalls. It returns early with an error if the replica cannot safely continue.
func (r *Replica) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := r.start(); err != nil {
		return errors.Join(err, r.Close())
	}
	r.leadership.Broadcast()

	var helpers sync.WaitGroup
	helpers.Go(func() { r.snapshotLoop(ctx) })
	helpers.Go(func() { r.proposeWhenIdle(ctx) })
	helpers.Go(func() { r.keepVotersConnected(ctx) })

	err := r.runWatchdog(ctx, &helpers)
	cancel()
	return errors.Join(err, r.shutdown(&helpers))
}

func (r *Replica) start() (err error) {
	conf := r.raftConfig()
	r.leaders.Record(0, r.cfg.Now())
	r.trans = newTransport(r, conf.Logger)
	logs := &guardedLog{LogStore: r.logs, abort: r.abort, lastSnapshot: r.lastSnapshot}

	defer func() {
		if p := recover(); p != nil { // raft panics if it cannot read its log
			err = fmt.Errorf("start raft: %v", p)
			if cause, ok := p.(error); ok {
				err = fmt.Errorf("start raft: %w", cause)
			}
		}
		if err != nil {
			r.trans.Close()
		}
	}()

	rf, err := raft.NewRaft(conf, r.fsm, logs, r.stable, r.snaps, r.trans)
	if err := cmp.Or(r.fsm.fatalError(), err); err != nil {
		if rf != nil {
			rf.Shutdown()
		}
		return fmt.Errorf("start raft: %w", err)
	}

	r.running.Store(true)
	r.preVotes.reset(r.cfg.Now())
	rf.RegisterObserver(raft.NewObserver(nil, false, r.observe))
	r.raft.Store(rf)
	r.trans.filterRequests(overlapFilter{logs: r.logs, lastSnapshot: r.lastSnapshot, appliedIndex: rf.AppliedIndex, currentTerm: rf.CurrentTerm})

	if r.IsOnlyVoter() { // a sole voter need not wait for the election timeout
		if err := r.trans.timeoutNow(r.cfg.ID); err != nil {
			r.cfg.Log.Warn("cannot start an election early; waiting for the election timeout", "err", err)
		}
	}
	return nil
}

// observe handles raft's events. It records other voters' pre-votes, resets the followers' contact times when this replica's role changes,
// and wakes those who wait for a change of leadership. It stops the replica with ErrStaleLog if another replica leads although this one is
// the only voter. It is registered as the observer's filter function, because raft can drop events that it sends to an observer's channel.
func (r *Replica) observe(o *raft.Observation) bool {
	switch o := o.Data.(type) {
	case raft.RaftState:
		r.contacts.reset(r.cfg.Now())
		r.appends.reset(r.cfg.Now())
		r.leadership.Broadcast()
	case raft.RequestPreVoteRequest:
		r.preVotes.record(raft.ServerID(o.ID), r.cfg.Now())
		r.candidacy.noteRival(o)
	case raft.LeaderObservation:
		if o.LeaderID != "" && string(o.LeaderID) != r.cfg.ID && r.IsOnlyVoter() {
			r.Fail(ErrStaleLog)
		}
		r.leadership.Broadcast()
	}
	return false
}

// Timing returns the timeouts that the replica was opened with.
func (r *Replica) Timing() Timing { return r.cfg.Timing }

// Fail stops the replica and makes Run return err.
func (r *Replica) Fail(err error) { r.fsm.fail(err) }

// abort handles a storage error that would make raft panic. It stops the replica and ends the calling goroutine with
// runtime.Goexit. It returns err only if raft has not started yet.
func (r *Replica) abort(err error) error {
	if r.running.Load() {
		r.Fail(err)
		runtime.Goexit()
	}
	return err
}

// IsOnlyVoter reports whether this replica is the cluster's only voter.
func (r *Replica) IsOnlyVoter() bool {
	voters := slices.DeleteFunc(r.Servers(), func(s Server) bool { return !s.Voter })
	return len(voters) == 1 && voters[0].ID == r.cfg.ID
}

// shutdown refuses new requests, waits for pending ones, closes the connections, stops raft, waits for Run's helper goroutines and closes
// the files. After shutdownTimeout, it closes the connections, leaves the other steps to a goroutine, and returns ErrStuck.
func (r *Replica) shutdown(helpers *sync.WaitGroup) error {
	r.mu.Lock()
	r.closing = true
	r.mu.Unlock()
	// The goroutine below makes these two calls too. They are deferred for the case that it is stuck.
	defer r.markStopped()
	defer r.trans.Close()

	done := make(chan error, 1)
	go func() {
		r.drainRequests()
		_ = r.trans.Close()
		err := r.raft.Load().Shutdown().Error()
		r.trans.CloseStreams()
		r.trans.stream.receivers.Wait()
		r.markStopped()
		helpers.Wait()
		r.closeStores()
		done <- err
	}()

	select {
	case err := <-done:
		return err
	case <-time.After(shutdownTimeout):
		return fmt.Errorf("%w: raft did not stop within %v; check the disk", ErrStuck, shutdownTimeout)
	}
}

// drainRequests waits for pending requests, because raft would leave some of them unanswered after its shutdown.
//
// Requests hang forever if abort has ended raft's main goroutine, so drainRequests gives up after Timing.LeaderLease plus 500 ms, or after
// half of shutdownTimeout if that is shorter. There is no timeout if a restore is running.
func (r *Replica) drainRequests() {
	answered := make(chan struct{})
	go func() {
		r.requests.Wait()
		close(answered)
	}()

	limit := time.After(min(r.cfg.Timing.LeaderLease+500*time.Millisecond, shutdownTimeout/2))
	if r.activeRestores.Load() > 0 {
		limit = nil
	}
	select {
	case <-answered:
	case <-limit:
	}
}

func (r *Replica) markStopped() {
	r.shutOnce.Do(func() { close(r.stopped) })
	r.leadership.Broadcast()
}

func (r *Replica) snapshotLoop(ctx context.Context) {
	for chans.Wait(ctx, r.fsm.snapshotDue) {
		r.takeSnapshot()
	}
}

// takeSnapshot has raft write a snapshot and truncate the log, and counts and logs the outcome. It first sets how many entries the log
// keeps, so that they fit in about SnapshotBytes.
func (r *Replica) takeSnapshot() {
	began := r.cfg.Now()
	rf := r.raft.Load()
	if r.log != nil {
		trailing := r.log.trailingEntries(r.cfg.SnapshotBytes)
		if err := r.reload(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailing }); err != nil {
			r.cfg.Log.Error("cannot set the number of trailing log entries", "err", err)
		}
	}

	switch err := rf.Snapshot().Error(); {
	case err == nil:
		r.disk.stats.Snapshots.Add(1)
		r.cfg.Log.Info("table snapshot written", "took", r.cfg.Now().Sub(began))
	case errors.Is(err, raft.ErrNothingNewToSnapshot), errors.Is(err, raft.ErrRaftShutdown):
	default:
		r.disk.stats.SnapshotFailures.Add(1)
		r.cfg.Log.Error("cannot write the table snapshot; keeping the log", "err", err)
	}
}
