package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/placement"
)

// callRaft runs a Raft operation and waits until it finishes, ctx ends or the replica stops. It returns ErrNotLeader if Raft is not running
// or does not lead, and ErrUnknown if the outcome is open. The operation gets its own goroutine, because Raft's futures cannot be canceled
// and block forever on a stuck disk.
func (r *Replica) callRaft(ctx context.Context, do func(rf *raft.Raft) error) error {
	r.mu.Lock()
	rf := r.raft.Load()
	if rf == nil || r.closing {
		r.mu.Unlock()
		return ErrNotLeader
	}
	r.requests.Add(1)
	r.mu.Unlock()

	done := make(chan error, 1)
	go func() { // shutdown waits for this goroutine
		defer r.requests.Done()
		done <- translateError(do(rf))
	}()

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-r.stopped:
	}

	// The replica has stopped. Return the operation's result if it has finished at the same time, and otherwise ErrUnknown.
	select {
	case err := <-done:
		return err
	default:
		return ErrUnknown
	}
}

func translateError(err error) error {
	switch {
	case err == nil, errors.Is(err, errRejected), errors.Is(err, ErrUnknown), errors.Is(err, ErrNotLeader):
		return err
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return ErrNotLeader
	}
	return fmt.Errorf("%w: %w", ErrUnknown, err)
}

// errRejected marks a proposal that is known to have failed, so that translateError does not report ErrUnknown.
var errRejected = errors.New("proposal rejected")

// WaitForLeadership waits until this replica is the leader and has applied all committed entries. It fails if the replica stops.
func (r *Replica) WaitForLeadership(ctx context.Context) error {
	for {
		changed := r.LeadershipChanged()
		if r.IsLeader() {
			if err := r.Barrier(ctx); !errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrUnknown) {
				return err
			}
		}

		select {
		case <-changed:
		case <-r.stopped:
			return errors.Join(ErrNotLeader, r.fsm.fatalError())
		case <-r.fsm.failed:
			return r.fsm.err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// IsLeader reports whether this replica considers itself the leader.
func (r *Replica) IsLeader() bool {
	rf := r.raft.Load()
	return rf != nil && rf.State() == raft.Leader
}

// Barrier waits until this leader has applied all earlier entries. It can return ErrNotLeader or ErrUnknown.
func (r *Replica) Barrier(ctx context.Context) error {
	return r.callRaft(ctx, func(rf *raft.Raft) error { return rf.Barrier(0).Error() })
}

// Propose commits and applies entries in order, and returns the results of all their commands. It has no timeout, but fails
// if this replica stops or loses leadership. Entries of concurrent calls may interleave.
func (r *Replica) Propose(entries [][]byte) (results []placement.Result, err error) {
	return r.proposeCopies(entries, func() {})
}

// StartProposal is like Propose, but returns as soon as the entries are queued for the log, ahead of the entries of any later call.
// The returned function waits for the outcome.
func (r *Replica) StartProposal(entries [][]byte) (wait func() ([]placement.Result, error)) {
	var results []placement.Result
	var err error
	queued, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		results, err = r.proposeCopies(entries, func() { close(queued) })
	}()

	select {
	case <-queued:
	case <-done:
	}
	return func() ([]placement.Result, error) {
		<-done
		return results, err
	}
}

func (r *Replica) proposeCopies(entries [][]byte, queued func()) (results []placement.Result, err error) {
	copies := make([][]byte, len(entries))
	for i, e := range entries {
		if len(e) > placement.MaxEntry {
			return nil, fmt.Errorf("propose entry: size %d exceeds the limit of %d bytes: %w", len(e), placement.MaxEntry, placement.ErrEntry)
		}
		copies[i] = append([]byte(nil), e...) // copy the entry, because raft retains the slice
	}
	results, _, err = r.propose(context.Background(), copies, queued)
	if err == nil {
		r.counts.Proposed.Add(uint64(len(entries)))
	}
	return results, err
}

// CommitNoop commits an empty entry and returns its index. Success proves that this replica was the leader during the call.
func (r *Replica) CommitNoop(ctx context.Context) (index uint64, err error) {
	_, index, err = r.propose(ctx, [][]byte{placement.AppendEntry(nil)}, func() {})
	return index, err
}

type commitResult struct {
	results []placement.Result
	index   uint64 // index of the last entry
}

func (r *Replica) propose(ctx context.Context, entries [][]byte, queued func()) ([]placement.Result, uint64, error) {
	var out commitResult // after an error, callRaft's goroutine may still write to out
	err := r.callRaft(ctx, func(rf *raft.Raft) (err error) {
		r.progress.begin()
		defer r.progress.end()
		out, err = applyEntries(rf, entries, queued)
		return err
	})
	if err != nil {
		return nil, 0, err
	}
	return out.results, out.index, nil
}

// applyEntries passes entries to Raft, calls the callback queued, and waits until all entries are applied. It returns their commands'
// results and the last index. Its error is ErrNotLeader only if Raft rejected every entry, ErrUnknown if some may have been committed, and
// errRejected if the table could not apply one.
func applyEntries(rf *raft.Raft, entries [][]byte, queued func()) (out commitResult, err error) {
	futures := make([]raft.ApplyFuture, len(entries))
	for i, e := range entries {
		futures[i] = rf.ApplyLog(raft.Log{Data: e}, 0)
	}
	queued()

	rejected := 0
	for i, f := range futures {
		if ferr := f.Error(); ferr != nil {
			if err == nil {
				err = fmt.Errorf("commit entry %d of %d: %w: %w", i+1, len(futures), ErrUnknown, ferr)
			}
			if errors.Is(translateError(ferr), ErrNotLeader) {
				rejected++
			}
			continue
		}
		a := f.Response().(applyResult)
		if a.err != nil {
			return out, fmt.Errorf("%w: %w", errRejected, a.err)
		}
		out.results = append(out.results, a.results...)
		out.index = f.Index()
	}

	if rejected == len(futures) && rejected > 0 {
		// ErrNotLeader promises that nothing was committed, which is certain only if Raft has rejected every entry.
		return out, ErrNotLeader
	}
	return out, err
}

// CommitIndex returns the highest index that this replica knows to be committed, or 0 before Run.
func (r *Replica) CommitIndex() uint64 { return r.raftValue((*raft.Raft).CommitIndex) }

// LastIndex returns the index of the last entry in the log, committed or not. It returns 0 before Run.
func (r *Replica) LastIndex() uint64 { return r.raftValue((*raft.Raft).LastIndex) }

// Term returns this replica's current Raft term, or 0 before Run.
func (r *Replica) Term() uint64 { return r.raftValue((*raft.Raft).CurrentTerm) }

func (r *Replica) raftValue(of func(*raft.Raft) uint64) uint64 {
	rf := r.raft.Load()
	if rf == nil {
		return 0
	}
	return of(rf)
}

// LastContact returns when this replica last heard from a leader, or the zero time if it never has. On the leader,
// LastContact returns the current time.
func (r *Replica) LastContact() time.Time {
	rf := r.raft.Load()
	switch {
	case rf == nil:
		return time.Time{}
	case rf.State() == raft.Leader:
		return r.cfg.Now()
	}
	return rf.LastContact()
}

// stallTimer measures how long operations have been pending without any of them finishing.
type stallTimer struct {
	mu        sync.Mutex
	pending   int
	since     time.Time // start of the current stall
	lastBegin time.Time
}

func (p *stallTimer) restart() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.since = time.Now()
}

func (p *stallTimer) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastBegin = time.Now()
	if p.pending == 0 {
		p.since = p.lastBegin
	}
	p.pending++
}

func (p *stallTimer) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.since = time.Now()
	p.pending--
}

func (p *stallTimer) stallDuration() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pending == 0 {
		return 0
	}
	return time.Since(p.since)
}

// isIdle reports whether no operation is pending, and none has begun within d.
func (p *stallTimer) isIdle(d time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pending == 0 && time.Since(p.lastBegin) >= d
}
