package link

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/metrics"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	ackBytes         = 256 << 10        // unacknowledged input for which the reader does not wait for Config.AckDelay
	handshakeTimeout = 10 * time.Second // for one connection attempt
)

// Config holds the limits and timeouts of links.
type Config struct {
	// Links is how many links this node opens to each other node, at most 255.
	Links int
	// Ring is the maximum number of unacknowledged bytes per link. A link that exceeds Ring ends with ErrOverflow. It must
	// hold the largest record.
	Ring int
	// AckDelay is the longest time that a link waits before it acknowledges input.
	AckDelay time.Duration
	// Heartbeat is the ping interval of an idle connection, and Silence is its read timeout, at least twice as long.
	Heartbeat, Silence time.Duration
	// Redial and MaxRedial are the initial and maximum reconnect backoff.
	Redial, MaxRedial time.Duration
	// Orphan is how long this node waits for a peer to reconnect an incoming link, before ending the link.
	Orphan time.Duration
}

// Default returns the default configuration.
func Default() Config {
	return Config{
		Links: 2, Ring: 8 << 20, AckDelay: 250 * time.Millisecond, Heartbeat: 2 * time.Second, Silence: 6 * time.Second,
		Redial: 50 * time.Millisecond, MaxRedial: 2 * time.Second, Orphan: 2 * time.Minute,
	}
}

// Deps holds the dependencies of Links. Self, Dial and Accept are required.
type Deps struct {
	// Self is this node's lease.
	Self wire.LeaseID
	// Dial connects to the link port of another node and verifies the node's identity. A layered connection, such as a
	// *tls.Conn, should wrap a pipe.Conn.
	Dial func(ctx context.Context, to wire.LeaseID) (net.Conn, error)
	// Accept returns the Receiver for a peer's new flow, or nil to reject the flow. It runs on the link's reader and must
	// not block.
	Accept func(from wire.LeaseID, backend wire.BackendID, gen wire.Gen, flow *Flow) Receiver
	// OnNotice, if set, handles a notice that a peer sent with Links.Notify. It runs on the link's reader goroutine, in
	// order with the frames, and must not retain body.
	OnNotice func(from wire.LeaseID, body []byte)
	// Log, if set, records errors and broken connections.
	Log *slog.Logger
}

// Links manages the links between this node and its peers.
type Links struct {
	cfg  Config
	deps Deps

	stats metrics.Links

	// startReader starts the goroutine that reads a stream. It is a field so that tests can read streams directly.
	startReader func(s *stream) bool

	ctx  context.Context // canceled when Run shuts down
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu          sync.Mutex
	closed      bool
	opened      map[streamKey]*stream
	accepted    map[streamKey]*stream
	counts      map[wire.LeaseID]*peerCounters
	endedTotals metrics.LinkTotals // accumulated traffic of the peers that End has removed
}

type streamKey struct {
	peer wire.LeaseID
	link int
}

// New returns a Links. It starts no goroutines.
func New(cfg Config, deps Deps) *Links {
	deps.Log = cmp.Or(deps.Log, slog.New(slog.DiscardHandler))
	l := &Links{
		cfg: cfg, deps: deps,
		opened: make(map[streamKey]*stream), accepted: make(map[streamKey]*stream),
		counts: make(map[wire.LeaseID]*peerCounters),
	}
	l.startReader = func(s *stream) bool { return l.spawn(s.link.readLoop) }
	l.ctx, l.stop = context.WithCancel(context.Background())
	return l
}

// Run blocks until ctx ends. It then closes all streams and waits for their goroutines.
func (l *Links) Run(ctx context.Context) error {
	<-ctx.Done()
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.stop()
	l.wg.Wait()
	return nil
}

// spawn runs f in a goroutine that Run waits for. It returns false after shutdown.
func (l *Links) spawn(f func(ctx context.Context)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	l.wg.Go(func() { f(l.ctx) })
	return true
}

// outgoingStream returns the stream that this node opened for the given peer and link number. If there is no such stream, it
// creates one and starts dialing.
func (l *Links) outgoingStream(to wire.LeaseID, link int) *stream {
	key := streamKey{to, link}
	l.mu.Lock()
	s := l.opened[key]
	if s != nil {
		l.mu.Unlock()
		return s
	}
	var id streamID
	_, _ = rand.Read(id[:]) // never fails
	s = l.newStream(id, link, to)
	s.outgoing = true
	l.opened[key] = s
	l.mu.Unlock()
	if !l.spawn(s.writeLoop) || !l.spawn(s.dialLoop) || !l.startReader(s) {
		s.fail(net.ErrClosed)
	}
	return s
}

// End closes all links to and from a peer whose lease has ended. Afterwards, Peers no longer lists that peer.
func (l *Links) End(peer wire.LeaseID) {
	for _, s := range l.streams() {
		if s.peer == peer {
			s.fail(ErrLeaseEnded)
		}
	}
	l.mu.Lock()
	if c := l.counts[peer]; c != nil {
		c.addTo(&l.endedTotals)
		delete(l.counts, peer)
	}
	l.mu.Unlock()
}

func (l *Links) streams() []*stream {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Values(l.opened)), maps.Values(l.accepted))
}

func (l *Links) unregister(s *stream) {
	key := streamKey{s.peer, s.number}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.opened[key] == s {
		delete(l.opened, key)
	}
	if l.accepted[key] == s {
		delete(l.accepted, key)
	}
}
