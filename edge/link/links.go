package link

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/histogram"
	"github.com/trunkline-edge/trunkline/wire"
)

// Config holds the limits and timeouts of links.
type Config struct {
	// Links is how many links this node opens to each other node.
	Links int
	// Ring limits the unacknowledged bytes of a link. Above the limit, the link ends.
	Ring int
	// A link sends a standalone acknowledgement once AckBytes of input are unacknowledged, or once AckDelay has passed.
	AckBytes int
	AckDelay time.Duration
	// Heartbeat is the ping interval of an idle connection, and Silence is its read timeout.
	Heartbeat, Silence time.Duration
	// Redial and MaxRedial are the initial and maximum reconnect backoff.
	Redial, MaxRedial time.Duration
	// Handshake is the timeout for one connection attempt.
	Handshake time.Duration
	// Orphan is how long an accepted link may stay disconnected before it ends.
	Orphan time.Duration
}

// Default returns the default configuration.
func Default() Config {
	return Config{
		Links: 2, Ring: 8 << 20, AckBytes: 64 << 10, AckDelay: 20 * time.Millisecond, Heartbeat: 2 * time.Second, Silence: 6 * time.Second,
		Redial: 50 * time.Millisecond, MaxRedial: 2 * time.Second, Handshake: 10 * time.Second, Orphan: 2 * time.Minute,
	}
}

// Validate returns an error if the configuration is invalid.
func (c *Config) Validate() error {
	switch {
	case c.Links < 1 || c.Links > 255:
		return fmt.Errorf("link: Links must be between 1 and 255, got %d", c.Links)
	case c.Ring < maxRecord || c.AckBytes < 1 || c.AckBytes > c.Ring/2:
		return errors.New("link: Ring must be at least 256 KiB, and AckBytes between 1 and half of Ring")
	case c.AckDelay <= 0 || c.Heartbeat <= 0 || c.Redial <= 0 || c.MaxRedial < c.Redial || c.Handshake <= 0 || c.Orphan <= 0:
		return errors.New("link: AckDelay, Heartbeat, Redial, Handshake and Orphan must be positive, and Redial must not exceed MaxRedial")
	case c.Silence < 2*c.Heartbeat:
		return errors.New("link: Silence must be at least twice Heartbeat")
	}
	return nil
}

// Deps holds the dependencies of Links. Self, Dial and Accept are required.
type Deps struct {
	// Self is this node's lease.
	Self wire.LeaseID
	// Dial connects to the link port of another node and verifies the node's identity. If the connection has layers, such as
	// TLS, the lowest one should be a pipe.Conn.
	Dial func(ctx context.Context, to wire.LeaseID) (net.Conn, error)
	// Accept returns the Receiver for a peer's new flow, or nil to reject the flow. It runs on the link's reader and must
	// not block.
	Accept func(from wire.LeaseID, backend wire.BackendID, gen wire.Gen, flow *Flow) Receiver
	// Notified, if set, handles a notice from a peer. The link's reader calls it in order with the frames. It must not
	// retain body.
	Notified func(from wire.LeaseID, body []byte)
	// Log, if set, records errors and broken connections.
	Log *slog.Logger
	// Now returns the current time. The default is time.Now.
	Now func() time.Time
}

// Links manages the links between this node and its peers.
type Links struct {
	cfg  Config
	deps Deps
	self wire.LeaseID
	log  *slog.Logger
	now  func() time.Time

	refused, overflows, dialFailed, late, faults atomic.Uint64
	forwardTime                                  histogram.Histogram

	// startReader starts the reader of a stream. Tests replace it.
	startReader func(s *stream) bool

	ctx  context.Context // canceled when Run shuts down
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu          sync.Mutex
	closed      bool
	opened      map[streamKey]*stream
	accepted    map[streamKey]*stream
	counts      map[wire.LeaseID]*counts
	endedTotals Peer // totals of peers whose lease has ended
}

// streamKey identifies a stream by the node at its other end and the number of the link.
type streamKey struct {
	peer wire.LeaseID
	link int
}

// New validates cfg and deps and returns a Links. It starts no goroutines.
func New(cfg Config, deps Deps) (*Links, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if deps.Self == 0 || deps.Dial == nil || deps.Accept == nil {
		return nil, errors.New("link: Deps.Self, Deps.Dial and Deps.Accept are required")
	}
	l := &Links{
		cfg: cfg, deps: deps, self: deps.Self, log: deps.Log, now: deps.Now,
		opened: make(map[streamKey]*stream), accepted: make(map[streamKey]*stream),
		counts: make(map[wire.LeaseID]*counts),
	}
	l.startReader = func(s *stream) bool { return l.spawn(s.link.readLoop) }
	if l.log == nil {
		l.log = slog.New(slog.DiscardHandler)
	}
	if l.now == nil {
		l.now = time.Now
	}
	l.ctx, l.stop = context.WithCancel(context.Background())
	return l, nil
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

// open returns the stream of a link to a peer, creating it if necessary.
func (l *Links) open(to wire.LeaseID, link int) *stream {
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

// End closes all links to and from a peer whose lease has ended, and removes the peer from the result of Peers.
func (l *Links) End(peer wire.LeaseID) {
	for _, s := range l.streams() {
		if s.peer == peer {
			s.fail(ErrLeaseEnded)
		}
	}
	l.mu.Lock()
	if c := l.counts[peer]; c != nil {
		l.endedTotals.add(c.peer(peer))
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
