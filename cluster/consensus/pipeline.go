package consensus

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	// farRoundTrip is the shortest round trip at which a follower counts as far and gets a pipeline. A nearer follower gains more from
	// large batches, which form while the leader waits for its answer.
	farRoundTrip = 10 * time.Millisecond
	// requestsPerRoundTrip is the most requests that a pipeline sends in one round trip, because each one costs the follower a sync.
	requestsPerRoundTrip = 16
	// maxInFlight is raft's limit on a pipeline's unanswered requests. A pipeline stays below it, because it stops sending once an
	// answer is overdue.
	maxInFlight = 3 * requestsPerRoundTrip
	// skipPause is the shortest time between two empty requests that a pipeline skips, so that raft's sending loop does not spin.
	skipPause = time.Millisecond
)

var errPipelineEnded = errors.New("pipeline has ended")

// A pipeline sends requests to a far follower without waiting for the answers to earlier ones. It wraps raft's pipeline, which has
// two faults on its own.
//
// Raft stops reading answers after the first refusal. If its sender is waiting for a free slot at that moment, it waits forever,
// and the follower gets no more entries. So this pipeline reads the answers first, and ends itself at a refusal.
//
// Raft also sends each entry at once, so a follower with a slow disk would fall behind by one sync for each request in flight. So
// this pipeline spaces its requests by the time that the follower needs for one.
//
// Whenever a pipeline ends, raft continues with single requests from the last acknowledged entry, and then asks for a new pipeline.
type pipeline struct {
	trans    *transport
	follower raft.ServerID
	conn     raft.AppendPipeline
	ctx      context.Context
	end      context.CancelFunc
	answers  chan raft.AppendFuture
	answered chan struct{} // wakes the sender after each answer
	lastSkip time.Time     // used only by the sender

	mu         sync.Mutex
	inFlight   []sentRequest // oldest first
	lastAnswer time.Time
	writeTime  time.Duration // how much longer than a round trip the latest request with entries took
}

type sentRequest struct {
	at     time.Time
	record func(*raft.AppendEntriesResponse, error)
}

// AppendEntriesPipeline opens a pipeline to a far follower, and starts the goroutine that reads its answers. For a near follower, it
// returns raft.ErrPipelineReplicationNotSupported. Raft asks again after each single request.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	if t.roundTrips.to(id) < farRoundTrip {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	conn, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}

	p := &pipeline{
		trans: t, follower: id, conn: conn, answers: make(chan raft.AppendFuture), answered: make(chan struct{}, 1),
		writeTime: t.stream.cfg.Timing.Request, // the disk counts as slow until it has shown otherwise
	}
	p.ctx, p.end = context.WithCancel(t.stream.ctx)
	t.stream.receivers.Go(p.readAnswers)
	return p, nil
}

// AppendEntries sends a request through the pipeline, and returns when the next request may follow. Raft then builds that request from all
// entries that have arrived meanwhile. AppendEntries first waits while an answer is overdue, and fails if the pipeline has ended or the
// follower is near now. It skips a needless request, and then returns a nil future.
func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	for p.isOverdue() && chans.Wait(p.ctx, p.answered) {
	}

	roundTrip := p.trans.roundTrips.to(p.follower)
	if p.ctx.Err() != nil || roundTrip < farRoundTrip/2 { // a busy machine can make a near follower seem far for a while
		return nil, errPipelineEnded
	}
	if p.isNeedless(req) {
		p.skip()
		// A nil future is safe, because raft takes futures only from Consumer.
		return nil, nil
	}

	p.trans.extendBatch(req)
	sent := sentRequest{time.Now(), p.trans.track(p.follower, req)}
	p.mu.Lock()
	p.inFlight = append(p.inFlight, sent)
	p.mu.Unlock()
	future, err := p.conn.AppendEntries(req, resp)
	if err != nil {
		return nil, err
	}

	p.pause(sent.at, roundTrip)
	return future, nil
}

// isOverdue reports whether the oldest request in flight has been unanswered for two round trips. More requests would only queue behind it.
func (p *pipeline) isOverdue() bool {
	limit := 2 * p.trans.roundTrips.to(p.follower)
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.inFlight) > 0 && time.Since(p.inFlight[0].at) > limit
}

// isNeedless reports whether the pipeline can skip req, which keeps it from adding traffic to an idle cluster. A request without entries is
// needless while another one is in flight or was answered within commitTimeout. So is any request that tells a non-voter nothing new.
func (p *pipeline) isNeedless(req *raft.AppendEntriesRequest) bool {
	p.mu.Lock()
	recent := len(p.inFlight) > 0 || time.Since(p.lastAnswer) < commitTimeout
	p.mu.Unlock()
	return len(req.Entries) == 0 && recent || p.trans.isNeedlessRepeat(p.follower, req)
}

// skip notes that a request is skipped, and sleeps for skipPause if the previous skip was less than skipPause ago. During a leadership
// transfer, raft sends empty requests in a loop until the follower has caught up, and that loop would otherwise spin.
func (p *pipeline) skip() {
	if time.Since(p.lastSkip) < skipPause {
		chans.Sleep(p.ctx, skipPause)
	}
	p.lastSkip = time.Now()
}

// pause spaces the pipeline's requests. Counting from sent, the send time of the latest request, it waits as long as the follower's last
// write took, and at least roundTrip/requestsPerRoundTrip. It returns early once the follower has answered all requests.
func (p *pipeline) pause(sent time.Time, roundTrip time.Duration) {
	for {
		p.mu.Lock()
		idle := len(p.inFlight) == 0
		left := max(p.writeTime, roundTrip/requestsPerRoundTrip) - time.Since(sent)
		p.mu.Unlock()
		if idle || left <= 0 {
			return
		}

		select {
		case <-p.answered:
		case <-time.After(left):
		case <-p.ctx.Done():
			return
		}
	}
}

// readAnswers records the follower's answers, passes them to raft and wakes the sender. It ends the pipeline at an error or a refusal, or
// if an answer takes longer than the heartbeat timeout while more requests are in flight. It then closes the connection, which frees a
// blocked sender.
func (p *pipeline) readAnswers() {
	defer p.conn.Close()
	defer p.end()
	for {
		var answer raft.AppendFuture
		select {
		case answer = <-p.conn.Consumer():
		case <-p.ctx.Done():
			return
		}

		request, backlog := p.takeOldest(answer.Request())
		resp, err := answer.Response(), answer.Error()
		request.record(resp, err)
		if err != nil { // raft would count the failure as a contact with the follower
			return
		}

		select {
		case p.answers <- answer:
		case <-p.ctx.Done():
			return
		}

		if !resp.Success || resp.Term > answer.Request().Term {
			return
		}
		if backlog > 0 && time.Since(request.at) > p.trans.stream.cfg.Timing.Heartbeat {
			return // the disk has become slow, and will write the backlog sooner as one request
		}
		chans.Wake(p.answered)
	}
}

// takeOldest removes the request that has just been answered, and returns it with the number of requests that are still in flight. It saves
// the time of the answer and, if the request had entries, how long the follower took to write them.
func (p *pipeline) takeOldest(req *raft.AppendEntriesRequest) (oldest sentRequest, backlog int) {
	roundTrip := p.trans.roundTrips.to(p.follower)
	p.mu.Lock()
	defer p.mu.Unlock()

	oldest = p.inFlight[0]
	p.inFlight = slices.Delete(p.inFlight, 0, 1)
	p.lastAnswer = time.Now()

	if len(req.Entries) > 0 {
		p.writeTime = time.Since(oldest.at) - roundTrip
	}
	return oldest, len(p.inFlight)
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

func (p *pipeline) Close() error {
	p.end()
	return nil
}

// roundTripTracker keeps the last three round trips to each follower. They are measured with heartbeats, which wait for no disk.
type roundTripTracker struct {
	mu     sync.Mutex
	latest map[raft.ServerID][3]time.Duration
}

func (r *roundTripTracker) record(id raft.ServerID, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest == nil {
		r.latest = map[raft.ServerID][3]time.Duration{}
	}
	before := r.latest[id]
	r.latest[id] = [3]time.Duration{took, before[0], before[1]}
}

// to returns the shortest of the last three round trips to a follower, or 0 if fewer than three have been measured.
func (r *roundTripTracker) to(id raft.ServerID) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	latest := r.latest[id]
	return slices.Min(latest[:])
}
