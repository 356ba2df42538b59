package usage

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	pullTimeout = time.Second
	// maxPullBytes keeps a response below the size limit of a call between nodes.
	maxPullBytes = 384 << 10
	// minSyncInterval limits the writes that queries can cause.
	minSyncInterval = 250 * time.Millisecond
)

// Peer is another node.
type Peer struct {
	Node, Region string
	// Call passes a request to the node's [Recorder.Serve].
	Call func(ctx context.Context, request []byte) ([]byte, error)
}

type pullRequest struct {
	Seen  map[uint64]uint64 // the highest Seq of each origin
	All   bool              // whether to include the records of other origins than the peer's own
	Flush flushScope        // the records to write first
	// PullFrom asks the peer to pull from the named node instead.
	PullFrom string
}

type pullResponse struct {
	Origin  uint64
	Records []record
	More    bool
	Trimmed map[string]uint64 // set for a request with All
}

// replication holds the state of copying records from peers.
type replication struct {
	origins   sync.Map    // the latest origin of each peer, by name
	copiedAll atomic.Bool // whether a peer has supplied the records of dead nodes and earlier runs
	round     int         // owned by the goroutine that calls follow

	eventSyncs, totalSyncs syncs
	readers                sync.Map // a mutex for each app
}

// syncs holds the latest sync for one kind of query.
type syncs struct {
	mu        sync.Mutex
	startedAt time.Time
	nextAt    time.Time
	failed    []Peer
}

// Serve handles the request of a peer. The caller must have authenticated the peer.
func (r *Recorder) Serve(ctx context.Context, body []byte) ([]byte, error) {
	var request pullRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("decode usage request: %w", err)
	}
	if request.PullFrom != "" {
		peers := r.cfg.Peers()
		i := slices.IndexFunc(peers, func(p Peer) bool { return p.Node == request.PullFrom })
		if i < 0 {
			return nil, fmt.Errorf("copy usage records: node %.64q has no lease", request.PullFrom)
		}
		return nil, r.pull(ctx, peers[i], pullRequest{})
	}
	if request.Flush != flushNothing {
		if err := r.flush(min(request.Flush, flushTotals)); err != nil { // the peer then reports this node as silent
			r.report(err)
			return nil, err
		}
	}
	response, budget := pullResponse{Origin: r.store.origin}, maxPullBytes
	err := r.store.view(func(t tx) error {
		response.Records = t.since(r.store.origin, request.Seen[r.store.origin], &budget)
		if !request.All {
			return nil
		}
		response.Trimmed = t.allTrimmed()
		for origin, seq := range t.allSeen() {
			if origin != r.store.origin && seq > request.Seen[origin] {
				response.Records = append(response.Records, t.since(origin, request.Seen[origin], &budget)...)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	response.More = budget <= 0
	return json.Marshal(response)
}

func (t tx) allSeen() map[uint64]uint64 {
	seen := map[uint64]uint64{}
	_ = t.Bucket(bucketOrigins).ForEach(func(origin, seq []byte) error { // the function returns no error
		seen[numberOf(origin)] = numberOf(seq)
		return nil
	})
	return seen
}

// pull copies a peer's new records. A peer sends the records of an origin in their order, so one number per origin tells
// which records this node has.
func (r *Recorder) pull(ctx context.Context, peer Peer, request pullRequest) error {
	for more := true; more; request.Flush = flushNothing {
		err := r.store.view(func(t tx) error {
			if origin, known := r.origins.Load(peer.Node); known && !request.All {
				request.Seen = map[uint64]uint64{origin.(uint64): t.seen(origin.(uint64))}
			} else {
				request.Seen = t.allSeen()
			}
			return ctx.Err()
		})
		if err != nil {
			return err
		}
		body, _ := json.Marshal(request) // cannot fail, because the request has only numbers and strings
		if body, err = peer.Call(ctx, body); err != nil {
			return err
		}
		var response pullResponse
		if err := json.Unmarshal(body, &response); err != nil {
			return fmt.Errorf("decode usage records: %w", err)
		}
		r.origins.Store(peer.Node, response.Origin)
		if err := cmp.Or(r.store.write(response.Records), r.store.adoptTrimmed(response.Trimmed)); err != nil {
			r.report(err)
			return err
		}
		more = response.More
	}
	if request.All {
		r.copiedAll.Store(true)
	}
	return nil
}

// pullAll pulls from the peers at once, and returns those that have failed. It asks peers[all] for the records of all origins.
func (r *Recorder) pullAll(ctx context.Context, peers []Peer, all int, flush flushScope) (failed []Peer) {
	errs := make([]error, len(peers))
	var pulls sync.WaitGroup
	for i, peer := range peers {
		pulls.Go(func() { errs[i] = r.pull(ctx, peer, pullRequest{All: i == all, Flush: flush}) })
	}
	pulls.Wait()
	for i, err := range errs {
		if err != nil {
			failed = append(failed, peers[i])
		}
	}
	r.noteOutages(failed)
	return failed
}

// follow copies each peer's own records. The peers take turns in supplying the records of dead nodes and earlier runs.
func (r *Recorder) follow(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, flushInterval)
	defer cancel()
	peers := r.cfg.Peers()
	slices.SortFunc(peers, func(a, b Peer) int { return cmp.Compare(a.Node, b.Node) })
	r.round++
	r.pullAll(ctx, peers, r.round%max(len(peers), 1), flushNothing)
}

// read makes the file current, and calls f with the nodes that failed to sync. The queries of one app run one at a
// time, so an app takes at most one processor.
func (r *Recorder) read(ctx context.Context, app wire.AppID, scope flushScope, f func(t tx, failed []Peer) error) error {
	failed := r.sync(ctx, scope)
	reader, _ := r.readers.LoadOrStore(app, &sync.Mutex{})
	reader.(*sync.Mutex).Lock()
	defer reader.(*sync.Mutex).Unlock()
	if err := ctx.Err(); err != nil {
		return admin.Unavailable.Errorf("read usage: %v", err)
	}
	return r.store.view(func(t tx) error { return f(t, failed) })
}

// sync writes and copies the latest records. Concurrent queries share a sync, and all syncs write for a small share of the time.
func (r *Recorder) sync(ctx context.Context, scope flushScope) (failed []Peer) {
	s, asked := &r.eventSyncs, time.Now()
	if scope != flushEvents {
		s = &r.totalSyncs
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.startedAt.After(asked) {
		return s.failed
	}
	time.Sleep(time.Until(s.nextAt))
	s.startedAt = time.Now()
	err := r.flush(scope)
	r.report(err)
	s.nextAt = s.startedAt.Add(min(max(minSyncInterval, 5*time.Since(s.startedAt)), flushInterval))
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pullTimeout)
	defer cancel()
	supplier := -1 // the index of the peer that supplies the records of all origins
	if !r.copiedAll.Load() {
		supplier = 0
	}
	if s.failed = r.pullAll(ctx, r.cfg.Peers(), supplier, scope); err != nil {
		s.failed = append(s.failed, Peer{Node: r.cfg.Node})
	}
	return s.failed
}

// handOver asks the peers to copy this node's records now. It returns when one of them has the records.
func (r *Recorder) handOver(ctx context.Context) {
	var calls sync.WaitGroup
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	body, _ := json.Marshal(pullRequest{PullFrom: r.cfg.Node})
	for _, peer := range r.cfg.Peers() {
		calls.Go(func() {
			if _, err := peer.Call(ctx, body); err == nil {
				cancel()
			}
		})
	}
	calls.Wait()
}
