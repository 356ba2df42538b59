package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// transport extends raft's network transport with larger batches, faster retries and a safe pipeline. It also skips needless requests,
// filters incoming ones, times the pre-votes, and records when each follower has answered.
type transport struct {
	*raft.NetworkTransport
	stream   *streamLayer
	logs     raft.LogStore
	term     func() uint64
	contacts *contactTracker
	appends  *contactTracker
	answers  *answerTracker
	repeats  repeatFilter
	filtered chan raft.RPC // the other replicas' requests that have passed the filter
	isVoter  func(raft.ServerID) bool

	candidacy   *candidacy
	noteRequest func(raft.RPC)

	handedOver *atomic.Uint64
	roundTrips roundTripTracker

	mu         sync.Mutex
	heartbeats map[raft.ServerID]chan struct{} // closed at the follower's next successful heartbeat
}

func newTransport(r *Replica, log hclog.Logger) *transport {
	s := newStreamLayer(&r.cfg)
	t := &transport{
		stream: s, logs: r.logs, term: r.Term, contacts: &r.contacts, appends: &r.appends, answers: &r.answers, isVoter: r.isVoter,
		heartbeats: map[raft.ServerID]chan struct{}{}, handedOver: &r.handedOver, filtered: make(chan raft.RPC),
		candidacy: &r.candidacy, noteRequest: r.noteRequest,
	}
	t.NetworkTransport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: s, MaxPool: 3, Timeout: r.cfg.Timing.Request, Logger: log,
		MaxRPCsInFlight: maxInFlight,
	})
	return t
}

// Consumer returns the channel on which raft receives the other replicas' requests, except heartbeats, after the overlap filter.
func (t *transport) Consumer() <-chan raft.RPC { return t.filtered }

// filterRequests starts the goroutine that passes the requests of other replicas through the overlap filter to Consumer. Requests wait
// until filterRequests has been called.
func (t *transport) filterRequests(f overlapFilter) {
	t.stream.receivers.Go(func() { f.run(t.stream.ctx, t.NetworkTransport.Consumer(), t.filtered, t.noteRequest) })
}

// AppendEntries sends a request to a follower, and records the answer. If the request has reached raft's batch limit, it first adds more
// entries. It skips a request that tells a non-voter nothing new, and reports success for it.
//
// If replication fails, it waits up to maxFailureDelay for the follower's next successful heartbeat before returning the error. Otherwise
// repeated failures would raise raft's backoff to 10 s, and a reconnected follower would be slow to catch up.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.isNeedlessRepeat(id, args) {
		*resp = raft.AppendEntriesResponse{Term: args.Term, LastLog: args.PrevLogEntry, Success: true}
		return nil
	}

	reached := t.nextHeartbeat(id)
	t.extendBatch(args)
	record := t.track(id, args)
	err := t.NetworkTransport.AppendEntries(id, target, args, resp)
	record(resp, err)

	if err != nil && !isHeartbeat(args) {
		select {
		case <-reached:
		case <-time.After(maxFailureDelay): // stop waiting, because a removed follower gets no more heartbeats
		case <-t.stream.ctx.Done():
		}
	}
	return err
}

// isNeedlessRepeat reports whether a request can be skipped, because it has no entries and repeats a position that a non-voter has accepted
// within repeatInterval. A voter gets the request anyway, because its answers confirm the leadership.
func (t *transport) isNeedlessRepeat(id raft.ServerID, req *raft.AppendEntriesRequest) bool {
	return t.repeats.isRepeat(id, req, t.stream.cfg.Now()) && !t.isVoter(id)
}

// track must be called before an AppendEntries request is sent. The returned function records the follower's contact time, term, round
// trip and log position. Give it only the outcome of a request that was really sent.
func (t *transport) track(id raft.ServerID, req *raft.AppendEntriesRequest) (record func(*raft.AppendEntriesResponse, error)) {
	began := time.Now()
	sent := t.stream.cfg.Now()
	answered := t.answers.expect(id, req.Term)
	return func(resp *raft.AppendEntriesResponse, err error) {
		if err == nil {
			t.contacts.record(id, sent)
			answered(resp.Term)
		}

		switch heartbeat := isHeartbeat(req); {
		case heartbeat && err == nil:
			t.roundTrips.record(id, time.Since(began))
			t.heartbeatSucceeded(id)
		case err == nil:
			t.appends.record(id, sent)
			t.repeats.record(id, req, resp.Success, sent)
		case !heartbeat:
			t.repeats.record(id, req, false, sent)
		}
	}
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0 && len(req.Entries) == 0
}

const (
	// raftBatchLimit is the maximum number of entries that raft puts in one AppendEntries request. This limit keeps a request
	// within 16 MiB. If the entries are small, extendBatch adds more.
	raftBatchLimit = 64
	// targetBatchBytes is the request size at which extendBatch stops adding entries.
	targetBatchBytes = 1 << 20
	// entryOverhead is the approximate size of an entry without its data.
	entryOverhead = 128
)

// extendBatch adds the log's next entries to a request that has reached raft's batch limit, up to targetBatchBytes, unless the term has
// changed. Raft sends one request per round trip to a follower that catches up, which at 200 ms would be only 320 entries per second.
// Adding entries is safe, because raft derives the follower's next index from the last entry in the request.
func (t *transport) extendBatch(args *raft.AppendEntriesRequest) {
	full := args.Entries
	if len(full) < raftBatchLimit {
		return
	}

	size := 0
	for _, l := range full {
		size += entryOverhead + len(l.Data)
	}
	for next := full[len(full)-1].Index + 1; size < targetBatchBytes; next++ {
		l := new(raft.Log)
		if err := t.logs.GetLog(next, l); err != nil { // usually the end of the log; raft handles other errors in its next batch
			break
		}
		args.Entries = append(args.Entries, l)
		size += entryOverhead + len(l.Data)
	}

	if t.term() != args.Term { // the term has changed, so a new leader may have overwritten these entries
		args.Entries = full
	}
}

// maxFailureDelay limits how long AppendEntries waits for a successful heartbeat before it returns a replication error.
const maxFailureDelay = time.Minute

// nextHeartbeat returns a channel that is closed at a follower's next successful heartbeat.
func (t *transport) nextHeartbeat(id raft.ServerID) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.heartbeats[id] == nil {
		t.heartbeats[id] = make(chan struct{})
	}
	return t.heartbeats[id]
}

func (t *transport) heartbeatSucceeded(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ch := t.heartbeats[id]; ch != nil {
		delete(t.heartbeats, id)
		close(ch)
	}
}

// RequestVote sends a vote request. If the previous leader has asked for this election, it records the term for WasHandedOver.
func (t *transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if args.LeadershipTransfer {
		t.handedOver.Store(args.Term)
	}
	return t.NetworkTransport.RequestVote(id, target, args, resp)
}

// WasHandedOver reports whether the previous leader has asked this replica to start the election of the given term.
func (r *Replica) WasHandedOver(term uint64) bool { return r.handedOver.Load() == term }

// timeoutNow asks a voter to start an election immediately.
func (t *transport) timeoutNow(to string) error {
	return t.TimeoutNow(raft.ServerID(to), raft.ServerAddress(to), &raft.TimeoutNowRequest{RPCHeader: t.header()}, &raft.TimeoutNowResponse{})
}

func (t *transport) header() raft.RPCHeader {
	self := []byte(t.stream.cfg.ID)
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}
}

var errWrongReplica = errors.New("connection is addressed to a different replica")

// targetTimeout is how long an accepted connection has to send the ID of its target replica, before it is closed.
const targetTimeout = 10 * time.Second

// streamLayer is the raft.StreamLayer that accepts and dials the connections between replicas. Closing it closes all of them.
//
// The dialer first sends the ID of the target replica (u8 length, then the ID), and the receiver verifies that ID. Otherwise
// a leader that dials a removed replica could reach a new replica on the same node and confuse the two.
type streamLayer struct {
	cfg       *Config
	ctx       context.Context // canceled by Close
	cancel    context.CancelFunc
	accepted  chan net.Conn
	receivers sync.WaitGroup // the goroutines that receive connections and requests
}

func newStreamLayer(cfg *Config) *streamLayer {
	s := &streamLayer{cfg: cfg, accepted: make(chan net.Conn)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if cfg.Listener != nil {
		s.receivers.Go(s.acceptLoop)
	}
	return s
}

func (s *streamLayer) acceptLoop() {
	for s.ctx.Err() == nil {
		if conn, err := s.cfg.Listener.Accept(); err == nil {
			s.enqueue(conn)
			continue
		}
		chans.Sleep(s.ctx, 50*time.Millisecond)
	}
}

func (s *streamLayer) enqueue(conn net.Conn) {
	c := s.track(conn)
	c.wantTarget = s.cfg.ID
	select {
	case s.accepted <- c:
	case <-s.ctx.Done():
	}
}

func (s *streamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-s.accepted:
		return conn, nil
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Dial connects to the replica whose ID is target within timeout, and sends that ID first, so that the receiver can verify it.
func (s *streamLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	conn, err := s.connect(ctx, string(target))
	if err != nil {
		return nil, err
	}

	conn = s.track(conn)
	_ = conn.SetWriteDeadline(time.Now().Add(timeout)) // raft sets a new deadline for each request
	if _, err := conn.Write(append([]byte{byte(len(target))}, target...)); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func (s *streamLayer) connect(ctx context.Context, id string) (net.Conn, error) {
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case id == s.cfg.ID: // a sole voter dials itself to trigger its own election
		near, far := net.Pipe()
		s.enqueue(far)
		return near, nil
	case s.cfg.Dial == nil:
		return nil, errors.New("dial replica: Config.Dial is nil")
	}
	return s.cfg.Dial(ctx, id)
}

func (s *streamLayer) Addr() net.Addr { return serverAddr(s.cfg.ID) }

func (s *streamLayer) Close() error {
	s.cancel()
	if s.cfg.Listener != nil {
		s.cfg.Listener.Close()
	}
	return nil
}

func (s *streamLayer) track(conn net.Conn) *streamConn {
	return &streamConn{Conn: conn, untrack: context.AfterFunc(s.ctx, func() { conn.Close() })}
}

type streamConn struct {
	net.Conn
	untrack    func() bool
	wantTarget string // replica ID that an inbound connection must start with; cleared by the first Read
}

func (c *streamConn) Read(b []byte) (int, error) {
	if c.wantTarget != "" {
		if err := c.checkTarget(); err != nil {
			c.Close()
			return 0, fmt.Errorf("verify target replica ID: %w", err)
		}
		c.wantTarget = ""
	}
	return c.Conn.Read(b)
}

func (c *streamConn) checkTarget() error {
	_ = c.SetReadDeadline(time.Now().Add(targetTimeout))
	var size [1]byte
	if _, err := io.ReadFull(c.Conn, size[:]); err != nil {
		return err
	}

	target := make([]byte, size[0])
	if _, err := io.ReadFull(c.Conn, target); err != nil {
		return err
	}
	if string(target) != c.wantTarget {
		return fmt.Errorf("%w: got %q, want %q", errWrongReplica, target, c.wantTarget)
	}
	return c.SetReadDeadline(time.Time{})
}

func (c *streamConn) Close() error {
	c.untrack()
	return c.Conn.Close()
}

// serverAddr is a server ID in the form of a net.Addr.
type serverAddr string

func (serverAddr) Network() string  { return "raft" }
func (a serverAddr) String() string { return string(a) }
