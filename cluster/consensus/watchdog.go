package consensus

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// These are the intervals and limits with which the watchdog handles slow disks and stalled leaders. A raft leader keeps sending heartbeats
// while its disk hangs, so it would lead forever without committing. An idle leader therefore proposes empty entries. If they stall, the
// watchdog asks another voter to start an election. A stall never stops the replica, because most disks recover.
const (
	idleInterval  = 250 * time.Millisecond
	checkInterval = 100 * time.Millisecond

	slowWriteThreshold = 500 * time.Millisecond // the watchdog logs a warning if a write blocks this long
	// stallLimit is the time without a commit after which a leader hands over. It is long, because a stall delays only changes
	// of the table, while an election on slow disks can outlast the leases.
	stallLimit = 4 * time.Second
	// takeOverLimit is the time without a new entry after which a follower may replace its leader. It exceeds stallLimit, so that the
	// leader can hand over by itself first.
	takeOverLimit = 2 * stallLimit

	handOverBackoff = 2 * time.Second
	pauseThreshold  = time.Second // a longer gap between checks means that the process was paused

	// electionSyncs is an upper bound for the disk syncs that an election waits for: six on the candidate, and then six on a voter.
	electionSyncs      = 14
	maxElectionTimeout = 10 * time.Second
	// standBackElections is the number of election timeouts for which a former leader delays its pre-votes. The other voters may still
	// hear from it during the first timeout, give up on it after the second, and vote during the third.
	standBackElections = 3
)

// proposeWhenIdle proposes empty entries on an idle leader, so that both the leader and its followers can detect a hung disk. It
// proposes nothing while this replica is the cluster's only replica.
func (r *Replica) proposeWhenIdle(ctx context.Context) {
	for tick := time.Tick(idleInterval); chans.Wait(ctx, tick); {
		if r.IsLeader() && r.progress.isIdle(idleInterval/2) && len(r.Servers()) > 1 {
			_, _ = r.CommitNoop(ctx) // the watchdog detects a stalled proposal, so the error is not needed
		}
	}
}

// runWatchdog checks the disk, the commits and the leader at every checkInterval. It warns of slow writes, adjusts the timing of elections,
// and has a stalled or silent leader replaced. It returns an error if the replica has failed or cannot write, and nil when ctx ends.
func (r *Replica) runWatchdog(ctx context.Context, helpers *sync.WaitGroup) error {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	w := watchdog{replica: r, helpers: helpers, lastCheck: time.Now(), waitingSince: time.Now()}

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
			w.warnOfSlowWrite()
			w.fitElectionTimeout()
			w.handOverIfStalled()
			w.takeOverIfStalled()
			w.giveUpSilentLeader()
			w.planStandingBack()
		}
	}
}

// WaitsForDisk reports whether a write of this replica has been waiting for the disk for over 500 ms.
func (r *Replica) WaitsForDisk() bool { return r.disk.stallDuration() > slowWriteThreshold }

type watchdog struct {
	replica      *Replica
	helpers      *sync.WaitGroup
	warned       bool // the current slow write has been logged
	lastCheck    time.Time
	awakeSince   time.Time // the end of the last pause of the process
	lastHandOver time.Time
	lastIndex    uint64
	waitingSince time.Time // since then, this follower has had a leader, an idle disk and no new entry
}

// detectPause restarts the stall timers if more than pauseThreshold has passed since the last check. The process was then paused, which
// must not count as a stall.
func (w *watchdog) detectPause() {
	if time.Since(w.lastCheck) > pauseThreshold {
		w.replica.disk.restart()
		w.replica.progress.restart()
		w.waitingSince, w.awakeSince = time.Now(), time.Now()
	}
	w.lastCheck = time.Now()
}

func (w *watchdog) warnOfSlowWrite() {
	disk := w.replica.disk.stallDuration()
	if disk > slowWriteThreshold && !w.warned {
		w.replica.cfg.Log.Warn("slow write to the raft log", "waiting", disk)
	}
	w.warned = disk > slowWriteThreshold
}

// electionDelay estimates how long an election would wait for disks like the local one: electionSyncs times its usual sync, and at most
// maxElectionTimeout.
func (w *watchdog) electionDelay() time.Duration {
	return min(electionSyncs*time.Duration(w.replica.disk.usualSync.Load()), maxElectionTimeout)
}

// patience returns the extra time that the watchdog tolerates a stall: the estimated time that an election would wait for slow disks. It
// is 0 if the local disk's usual sync exceeds half of stallLimit, because that disk is too slow to lead and the other voters' may be fast.
func (w *watchdog) patience() time.Duration {
	if time.Duration(w.replica.disk.usualSync.Load()) > stallLimit/2 {
		return 0
	}
	return w.electionDelay()
}

// fitElectionTimeout sets raft's election timeout to the configured one, or to the time that disks like the local one need to store the
// votes if that is longer. On slow disks, every election would otherwise time out. A leader's timeout is also at least Timing.Transfer.
func (w *watchdog) fitElectionTimeout() {
	r := w.replica
	want := max(r.cfg.Timing.Election, w.electionDelay())
	if r.IsLeader() { // a leader uses this timeout only as the deadline of a transfer
		want = max(want, r.cfg.Timing.Transfer)
	}
	if err := r.reload(func(c *raft.ReloadableConfig) { c.ElectionTimeout = want }); err != nil {
		r.cfg.Log.Error("cannot set the election timeout", "err", err)
	}
}

// giveUpSilentLeader makes a voter stop following its leader as soon as the leader has been silent for the heartbeat timeout, by triggering
// raft's check early. Raft's own check comes at random, up to twice that time later, and a voter refuses all votes until then.
//
// This causes no election that would not come anyway, because a leader steps down if a majority has not heard it for that time.
func (w *watchdog) giveUpSilentLeader() {
	r := w.replica
	timeout := r.cfg.Timing.Heartbeat
	silence := r.cfg.Now().Sub(r.leaders.Before(math.MaxUint64))
	leader, known := r.Leader()
	if !known || leader == r.cfg.ID {
		return
	}
	isSilent := min(silence, time.Since(w.awakeSince)) > timeout
	if !isSilent || !r.isVoter(raft.ServerID(r.cfg.ID)) {
		return
	}

	extend := func(by time.Duration) func(*raft.ReloadableConfig) {
		return func(c *raft.ReloadableConfig) {
			c.HeartbeatTimeout += by
			c.ElectionTimeout += by
		}
	}
	// Lengthen the timeouts by 1 ms and shorten them again, because raft checks its leader at once whenever the timeout gets shorter.
	if err := r.reload(extend(time.Millisecond), extend(-time.Millisecond)); err != nil {
		r.cfg.Log.Error("cannot set the heartbeat timeout", "err", err)
	}
}

// planStandingBack delays a leader's future pre-votes by standBackElections election timeouts, if the other voters can form a majority, so
// that they go first if it loses the leadership. Its log is the longest, so it would often win again, although its own network may have
// caused the loss. The delay is lifted once another replica leads.
func (w *watchdog) planStandingBack() {
	r := w.replica
	if leader, known := r.Leader(); known && leader != r.cfg.ID {
		r.candidacy.standBack(0)
		return
	}

	wait := standBackElections * r.cfg.Timing.Election
	since := r.cfg.Now().Add(-wait)
	// Do not delay this replica's pre-votes if the other voters cannot form a majority, because they then need this replica's log.
	if !isMajority(r.Servers(), func(id string) bool { return id != r.cfg.ID && r.LastAck(id).After(since) }) {
		wait = 0
	}
	if r.IsLeader() { // checked last, because LastAck knows nothing once the leadership has ended
		r.candidacy.standBack(wait)
	}
}

// handOverIfStalled asks a random responsive voter to start an election if this leader's commits have stalled for stallLimit plus
// w.patience(), at most once per handOverBackoff. The election deposes this leader, so it asks only if the other voters can win it alone.
// It sends the request directly through the transport, because raft's main goroutine may be blocked.
func (w *watchdog) handOverIfStalled() {
	r := w.replica
	stall := r.progress.stallDuration()
	if stall < stallLimit+w.patience() || !r.IsLeader() || time.Since(w.lastHandOver) < handOverBackoff {
		return
	}

	servers := r.Servers()
	since := r.cfg.Now().Add(-r.cfg.Timing.LeaderLease)
	canVote := func(id string) bool { return id != r.cfg.ID && r.appends.lastAck(id).After(since) }
	if !isMajority(servers, canVote) {
		return
	}

	servers = slices.DeleteFunc(servers, func(s Server) bool { return !s.Voter || !canVote(s.ID) })
	if len(servers) == 0 { // the leadership has just ended
		return
	}
	successor := servers[rand.IntN(len(servers))].ID

	r.cfg.Log.Warn("commits are stalled; transferring leadership", "for", stall, "to", successor)
	r.counts.Transfers.Add(1)
	w.lastHandOver = time.Now()
	w.helpers.Go(func() { // closing the transport ends this goroutine
		if err := r.trans.timeoutNow(successor); err != nil {
			r.cfg.Log.Warn("leadership transfer failed", "err", err)
		}
	})
}

// takeOverIfStalled starts an election on a follower whose leader has long sent heartbeats but no entries. Such a leader cannot hand over
// if it reaches too few voters. The election starts only if this replica forms a majority with the voters that have recently asked for
// pre-votes, which shows that they would vote.
func (w *watchdog) takeOverIfStalled() {
	r := w.replica
	leader, known := r.Leader()
	isFollower := known && leader != r.cfg.ID
	if index := r.LastIndex(); index != w.lastIndex || !isFollower || r.disk.stallDuration() > 0 {
		// Restart the wait if entries arrive or none are expected, or if this replica's own stalled disk may be why its log does not grow.
		w.lastIndex, w.waitingSince = index, time.Now()
	}

	if time.Since(w.waitingSince) < takeOverLimit+w.patience() {
		return
	}
	servers := r.Servers()
	since := r.cfg.Now().Add(-r.cfg.Timing.Election)
	canVote := func(id string) bool { return id == r.cfg.ID || id != leader && r.preVotes.lastAck(id).After(since) }
	if !slices.Contains(servers, Server{ID: r.cfg.ID, Voter: true}) || !isMajority(servers, canVote) {
		return
	}

	r.cfg.Log.Warn("the leader sends no entries, and other voters have lost it; starting an election", "leader", leader)
	w.waitingSince = time.Now()
	w.helpers.Go(func() { // closing the transport ends this goroutine
		if err := r.trans.timeoutNow(r.cfg.ID); err != nil {
			r.cfg.Log.Warn("cannot start an election", "err", err)
		}
	})
}
