package consensus

import (
	"context"
	"fmt"
	"time"
)

// A raft leader keeps sending heartbeats while its disk hangs, so it would lead forever without committing. An idle leader
// therefore proposes empty entries. If they stall, the watchdog transfers leadership or stops the replica.
const (
	idleInterval  = 250 * time.Millisecond
	checkInterval = 100 * time.Millisecond

	slowWriteThreshold = 500 * time.Millisecond         // the watchdog logs a warning if a write blocks this long
	leaderDiskLimit    = 2 * time.Second                // a stalled leader stops if a write blocks this long
	diskLimit          = 5 * time.Second                // a replica stops if a write blocks this long, unless it is the only voter
	stallLimit         = leaderDiskLimit + idleInterval // a leader transfers leadership after this long without a commit

	transferTimeout = 2 * time.Second
	transferBackoff = 5 * time.Second
	pauseThreshold  = time.Second // a longer gap between checks means that the process was paused
)

// proposeWhenIdle proposes empty entries on an idle leader, so that the watchdog can detect a hung disk. It proposes nothing
// while this replica is the only voter.
func (r *Replica) proposeWhenIdle(ctx context.Context) {
	tick := time.NewTicker(idleInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if r.IsLeader() && r.progress.sinceLastBegin() >= idleInterval && !r.IsOnlyVoter() {
			limit, cancel := context.WithTimeout(ctx, idleInterval)
			_, _ = r.CommitNoop(limit) // the watchdog detects a stalled proposal, so the error is not needed
			cancel()
		}
	}
}

// runWatchdog monitors the disk and commit progress. It returns an error if the replica must stop, and nil when ctx ends.
func (r *Replica) runWatchdog(ctx context.Context) error {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	w := watchdog{replica: r, lastCheck: time.Now()}
	for {
		select {
		case <-r.fsm.failed:
			return r.fsm.err
		case <-ctx.Done():
			return nil
		case <-tick.C:
			w.detectPause()
			if err := r.log.writeError(); err != nil {
				return err
			}
			if err := w.check(ctx); err != nil {
				return err
			}
		}
	}
}

type watchdog struct {
	replica       *Replica
	transfer      chan error // result of the pending leadership transfer
	transferStart time.Time
	warned        bool // the current slow write has been logged
	lastCheck     time.Time
}

// detectPause restarts the stall timers after a pause of the process, so the pause does not count as a stall.
func (w *watchdog) detectPause() {
	if time.Since(w.lastCheck) > pauseThreshold {
		w.replica.disk.restart()
		w.replica.progress.restart()
	}
	w.lastCheck = time.Now()
}

func (w *watchdog) check(ctx context.Context) error {
	r := w.replica
	disk := r.disk.stallDuration()
	if disk > slowWriteThreshold && !w.warned {
		r.cfg.Log.Warn("slow write to the raft log", "waiting", disk)
	}
	w.warned = disk > slowWriteThreshold
	if r.IsOnlyVoter() { // no other replica could take over
		return nil
	}
	if disk > diskLimit {
		return fmt.Errorf("%w: log write blocked for %v", ErrStuck, disk)
	}
	if !r.IsLeader() {
		w.transfer = nil
		return nil
	}
	stall, now := r.progress.stallDuration(), time.Now()
	select {
	case err := <-w.transfer:
		w.transfer = nil
		r.cfg.Log.Warn("leadership transfer failed", "err", err)
	default:
	}
	switch {
	case stall < stallLimit:
		return nil
	case disk >= leaderDiskLimit: // the write blocks raft's main goroutine, so a transfer cannot start
		return fmt.Errorf("%w: no commit for %v, log write blocked for %v", ErrStuck, stall, disk)
	case w.transfer != nil && now.Sub(w.transferStart) > transferTimeout:
		return fmt.Errorf("%w: no commit for %v, leadership transfer timed out after %v", ErrStuck, stall, transferTimeout)
	case w.transfer == nil && now.Sub(w.transferStart) > transferBackoff:
		r.cfg.Log.Warn("commits are stalled; transferring leadership", "for", stall)
		r.counts.transfers.Add(1)
		done := make(chan error, 1)
		go func() { done <- r.TransferLeadership(ctx, "") }()
		w.transfer, w.transferStart = done, now
	}
	return nil
}

// triggerElectionOnPeer asks a reachable voter to start an election now, instead of after the election timeout. It sends the
// request directly through the transport, because raft's main goroutine is blocked.
func (r *Replica) triggerElectionOnPeer() {
	const within = 500 * time.Millisecond
	limit := time.After(within)
	for _, s := range r.Servers() {
		if !s.Voter || s.ID == r.cfg.ID || r.cfg.Now().Sub(r.contacts.lastContact(s.ID)) > within {
			continue
		}
		done := make(chan error, 1)
		go func() { done <- r.trans.timeoutNow(s.ID) }() // closing the transport unblocks this goroutine
		select {
		case err := <-done:
			if err == nil {
				return
			}
		case <-limit:
			return
		}
	}
}
