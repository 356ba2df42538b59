package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// These errors end a link. If the peer shuts down normally, the link ends with io.EOF.
var (
	// ErrOverflow means that the unacknowledged bytes exceeded Config.Ring or the memory budget.
	ErrOverflow = errors.New("link: too many unacknowledged bytes")
	// ErrLost means that the link cannot be resumed, because the peer lost its state or did not reconnect within
	// Config.Orphan. Unacknowledged bytes may not have arrived.
	ErrLost = errors.New("link: stream cannot be resumed")
	// ErrWrongLease means that the dialed node holds a different lease.
	ErrWrongLease = errors.New("link: dialed node holds a different lease")
	// ErrLeaseEnded means that the peer's lease has ended.
	ErrLeaseEnded = errors.New("link: peer's lease has ended")
)

var errPeerClosed = errors.New("peer closed the stream")

// stream is one end of a reliable byte stream that outlives its connections. Writing never blocks. One goroutine must keep
// calling read, which also processes acknowledgements.
type stream struct {
	// These are constant once the stream is registered.
	links     *Links
	id        streamID      // the same at both ends
	number    int           // index among the links to this peer
	lane      laneID        // mainLane, or the end of id
	link      *link         // shared by all its lanes
	peer      wire.LeaseID  // the other node
	outgoing  bool          // this node opened the stream
	wake      chan struct{} // wakes writeLoop
	attachSem chan struct{} // held while attaching a connection
	done      chan struct{} // closed when the stream has ended

	received atomic.Uint64 // bytes returned by read
	ackSent  atomic.Uint64 // received bytes acknowledged to the peer
	pending  atomic.Int64  // queued bytes that are not sent yet
	unacked  atomic.Int64  // queued bytes that are not acknowledged yet
	handled  atomic.Uint64 // bytes of the items that the reader has handled
	progress chans.Signal  // at each change of handled
	retired  atomic.Bool   // the peer has sent its last item on this extra lane
	lag      lag           // decides on unreliable frames; guarded by the lock of the link's lanes
	reserved atomic.Int64  // bytes that Flow.Send is about to queue
	hasConn  atomic.Bool   // mirrors conn != nil, for use without mu
	counts   *peerCounters // shared by all streams of the peer
	ackTimer *time.Timer   // wakes writeLoop when an acknowledgement has waited for Config.AckDelay

	mu             sync.Mutex   // guards the fields below
	out            ring         // the bytes that the peer has not acknowledged
	charged        int          // bytes of the ring that count against the memory budget
	sent           uint64       // position of the next byte to send
	writing        bool         // a goroutine is in flush
	idle           bool         // no writes since the last heartbeat tick
	shuttingDown   bool         // the node is shutting down, so kindEnd follows the queued bytes
	conn           *connection  // nil while the stream is disconnected
	connChanged    chans.Signal // at each change of conn
	reading        *connection  // the connection that read is using, or nil
	readDone       chans.Signal // lets detach wait for read
	err            error        // why the stream has ended; nil until then, and set only once
	pausedFlows    []*Flow      // those that wait for Receiver.Writable, oldest first; only on the main lane
	connectedAt    time.Time    // when it got its last connection, or zero
	disconnectedAt time.Time    // when it lost one; before the first, when it was created or first had bytes to send
	everConnected  bool         // it has had a connection, so the peer must know it
}

// connection has the state of a stream's current network connection.
type connection struct {
	nc            net.Conn
	base          *pipe.Conn    // the pipe.Conn underneath nc
	r             *pipe.Reader  // owned by the reader
	endSent       bool          // the end of the stream was written; guarded by the stream's lock
	dataRemaining int           // unread bytes of the current data record; owned by the reader
	deadline      readDeadline  // how long the peer may be silent
	gotRecord     atomic.Bool   // the peer has sent a valid record, so the dial has succeeded
	dropped       chan struct{} // closed when the stream drops the connection
}

// newStream returns the main lane of a new link. The caller holds l.mu.
func (l *Links) newStream(id streamID, number int, peer wire.LeaseID) *stream {
	s := l.newBareStream(id, number, peer, l.peerCountersLocked(peer))
	s.link = &link{s: s, handling: make(turn, 1), flows: make(map[uint32]*Flow)}
	s.link.lanes.link = s.link
	s.link.lanes.list = []*lane{{s: s}}
	s.link.memory.open(l.deps.Memory, l.cfg.Ring, func() { s.fail(ErrOverflow) })
	return s
}

// newLane returns an extra lane for the link.
func (l *link) newLane(id streamID) *stream {
	s := l.s.links.newBareStream(id, l.s.number, l.s.peer, l.s.counts)
	s.link = l
	s.lane = id.lane()
	s.outgoing = l.s.outgoing
	return s
}

func (l *Links) newBareStream(id streamID, number int, peer wire.LeaseID, counts *peerCounters) *stream {
	s := &stream{
		links: l, id: id, number: number, peer: peer, counts: counts,
		wake: make(chan struct{}, 1), attachSem: make(chan struct{}, 1), done: make(chan struct{}),
		disconnectedAt: time.Now(), idle: true,
	}
	s.out.latency = &l.stats.ForwardTime
	s.ackTimer = time.AfterFunc(time.Hour, s.wakeWriter)
	s.ackTimer.Stop()
	return s
}

// attach installs nc as the stream's connection, and resumes sending at the first byte that the peer has not received.
func (s *stream) attach(nc net.Conn, peerReceived uint64, roundTrip time.Duration) error {
	base := pipe.Base(nc)
	if base == nil {
		base = pipe.NewConn(nc, pipe.Options{})
		nc = base
	}
	base.OnDrained(s.wakeWriter)
	base.KeepAlive(s.quietSilence(), 1) // heartbeats find a dead peer, and probes would double a quiet link's packets
	s.mu.Lock()
	if s.err != nil {
		defer s.mu.Unlock()
		return s.err
	}
	if peerReceived < s.out.acked || peerReceived > s.out.end {
		defer s.mu.Unlock()
		return fmt.Errorf("%w: peer is at position %d, outside the buffered range [%d, %d]", ErrLost, peerReceived, s.out.acked, s.out.end)
	}
	s.out.ack(peerReceived)
	s.out.forgetSamples()
	s.sent = peerReceived
	s.ringChangedLocked()
	s.conn = &connection{nc: nc, base: base, r: pipe.NewReader(nc, readBuffer), dropped: make(chan struct{})}
	s.everConnected = true
	s.connectedAt = time.Now()
	s.hasConn.Store(true)
	s.ackSent.Store(s.received.Load()) // the handshake carried this count
	s.mu.Unlock()
	s.connChanged.Broadcast()
	s.wakeWriter()
	s.link.lanes.connected(s, roundTrip)
	if s.lane == mainLane {
		s.link.notifyResumed()
	}
	return nil
}

// dropConn closes c. The stream stays open and waits for a new connection.
func (s *stream) dropConn(c *connection, cause error) {
	s.mu.Lock()
	current := s.conn == c
	if current {
		s.conn = nil
		s.disconnectedAt = time.Now()
		s.hasConn.Store(false)
		close(c.dropped)
		s.connChanged.Broadcast()
	}
	s.mu.Unlock()
	c.nc.Close()
	s.wakeWriter()                     // shutdown may be waiting for the connection
	if current && s.lane == mainLane { // a failed path counts once, however many lanes it has
		s.counts.breaks.Add(1)
	}
	if current && !s.retired.Load() {
		s.links.deps.Log.Debug("link connection lost", "peer", uint64(s.peer), "link", s.number, "err", cause)
	}
}

// detach drops the current connection and waits until read stops using it. After that, s.received is stable.
func (s *stream) detach(ctx context.Context) error {
	if c := s.currentConn(); c != nil {
		s.dropConn(c, errors.New("replaced by a new connection"))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.reading != nil {
		if err := s.readDone.Await(ctx, &s.mu); err != nil {
			return err
		}
	}
	return nil
}

// fail ends the stream with err, unless the stream has already ended. It unregisters the stream first, so that a caller that
// retries gets a new stream. An extra lane that may have lost frames ends its link.
func (s *stream) fail(err error) {
	if s.lane != mainLane && !s.isSpare() && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		s.link.s.fail(err)
	}
	s.links.unregister(s)
	s.mu.Lock()
	if s.err != nil {
		s.mu.Unlock()
		return
	}
	s.err = err
	s.ringChangedLocked()
	c := s.conn
	s.mu.Unlock()
	close(s.done)
	s.ackTimer.Stop()
	if c != nil {
		s.dropConn(c, err)
	}
}

// connState reports whether the stream has a connection, and returns the time of the last disconnection.
func (s *stream) connState() (connected bool, since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conn != nil, s.disconnectedAt
}

// endError returns the error that ended the stream, or nil while the stream is open.
func (s *stream) endError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

const (
	readBuffer = 64 << 10
	// maxWrite is the maximum number of data bytes in one write. It leaves space for record headers in a 256 KiB buffer.
	maxWrite = 256<<10 - 64
	// maxBacklog is the number of bytes that a connection may buffer before flush stops writing. maxBacklog+maxWrite must
	// stay below the write buffer limit of a pipe.Conn.
	maxBacklog = 256 << 10
)

func (s *stream) currentConn() *connection {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conn
}

// heartbeat pings the peer if the stream has been idle since the last tick. It also shrinks the ring.
func (s *stream) heartbeat() {
	s.mu.Lock()
	idle := s.idle
	s.idle = true
	s.out.shrink(idle)
	s.ringChangedLocked()
	s.mu.Unlock()
	s.flush(idle)
}

// shutdown closes the stream. If the stream is connected, shutdown first sends the queued bytes and an end record.
func (s *stream) shutdown() {
	s.mu.Lock()
	s.shuttingDown = true
	s.mu.Unlock()
	timeout := time.NewTimer(s.links.cfg.Silence)
	defer timeout.Stop()
	defer s.fail(net.ErrClosed)
	for {
		s.flush(false)
		if s.finishedSending() {
			return
		}
		select {
		case <-s.wake:
		case <-timeout.C:
			return
		case <-s.done:
			return
		}
	}
}

// finishedSending reports whether shutdown can stop waiting, because the end record has reached the socket or the connection
// is gone.
func (s *stream) finishedSending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.conn
	return c == nil || c.endSent && !s.writing && c.base.Pending() == 0
}

// expireOrphan ends an accepted stream that has been disconnected for Config.Orphan, and a stranded lane.
func (s *stream) expireOrphan() {
	connected, since := s.connState()
	if !connected && (!s.outgoing && time.Since(since) > s.links.cfg.Orphan || s.isStranded(since)) {
		s.fail(ErrLost)
	}
}

// isStranded reports whether an extra lane fails to reconnect although the main lane works, as at a relay's limit of connections.
func (s *stream) isStranded(since time.Time) bool {
	main := s.link.s
	limit := 5 * s.links.cfg.Silence
	if s == main || s.isSpare() || time.Since(since) < limit {
		return false
	}
	main.mu.Lock()
	defer main.mu.Unlock()
	return main.conn != nil && time.Since(main.connectedAt) >= limit
}

func (s *stream) key() streamKey { return streamKey{s.peer, s.number, s.lane} }

// ringChangedLocked publishes the state of the stream's ring. As elsewhere, the smallest buffer is free.
func (s *stream) ringChangedLocked() {
	m := &s.link.memory
	unacked := int64(s.out.len())
	size := max(len(s.out.buf)-minRingSize, 0)
	if s.err != nil {
		unacked, size = 0, 0
	}
	s.pending.Store(int64(s.out.end - max(s.sent, s.out.acked)))
	before := s.unacked.Swap(unacked)
	m.unacked.Add(unacked - before)
	if size != s.charged {
		m.account.Charge(size - s.charged)
		s.charged = size
		m.review()
	}
}

// isSpare reports whether the stream says nothing about its peer: it was opened ahead and has yet to connect, it is retired, or it is an
// extra lane that has been without a connection only briefly.
func (s *stream) isSpare() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	isConnecting := s.lane != mainLane && s.conn == nil && time.Since(s.disconnectedAt) < s.links.cfg.Silence
	return s.retired.Load() || isConnecting || !s.everConnected && s.out.end == 0 && (s.outgoing || s.lane != mainLane)
}

func (s *stream) addStatsTo(p *Peer) {
	if s.isSpare() {
		return
	}
	p.Links++
	if s.lane == mainLane {
		p.Flows += s.link.flowCount()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.Unacked += s.out.len()
	switch {
	case s.conn != nil:
		p.Connected++
	case p.Since.IsZero() || s.disconnectedAt.Before(p.Since):
		p.Since = s.disconnectedAt
	}
}
