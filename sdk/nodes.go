package sdk

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// sdk/js/backend/nodes.js has the same rules.
const (
	// headStart is how long a configured address is dialed alone.
	headStart = 250 * time.Millisecond
	// avoidWait is how long a connection to an avoided node waits for a better one.
	avoidWait = 500 * time.Millisecond
	// searchStagger is the time after which a search also dials its next address.
	searchStagger = 150 * time.Millisecond
	// avoidedStagger is that time before the first avoided address.
	avoidedStagger = time.Second
	searchTimeout  = 3 * time.Second
	// unclaimedTimeout is how long a search keeps its connection. A node closes a silent connection after 5 seconds.
	unclaimedTimeout = 2 * time.Second
)

// endpoint is a connection that has carried no secret yet.
type endpoint interface {
	RemoteAddr() net.Addr
	Close() error
}

// dialed is the result of a dial.
type dialed[T endpoint] struct {
	conn T
	err  error
	// origin is the configured address whose scheme and TLS name the connection has.
	origin  string
	remote  netip.AddrPort
	learned bool
	took    time.Duration
}

func (d dialed[T]) discard() {
	if d.err == nil {
		_ = d.conn.Close()
	}
}

// nodeDialer connects to a configured address, or else to a node whose address the cluster has announced. It dials those nodes
// in the background, so that unreachable ones do not hold up the configured addresses.
type nodeDialer[T endpoint] struct {
	// connect dials origin. If at is valid, it dials that address instead, and still verifies the name in origin.
	connect func(ctx context.Context, origin string, at netip.AddrPort) (T, error)

	searches sync.WaitGroup
	mu       sync.Mutex
	origin   string // the configured address that has led to addrs
	addrs    []netip.AddrPort
	lists    int              // number of calls to learn
	avoided  []netip.AddrPort // nodes that have failed or sent the SDK away, the most recent last
	search   *search[T]       // nil if none is running
	missed   bool             // the last search succeeded, but no dial took its connection
}

// search is one attempt to connect to any learned address.
type search[T endpoint] struct {
	found   chan dialed[T] // closed when the search has ended
	cancel  context.CancelFunc
	awaited bool // a dial has already waited for it
}

// learn replaces the learned addresses.
func (n *nodeDialer[T]) learn(origin string, addrs []netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.origin, n.addrs = origin, addrs
	n.lists++
	n.avoided = slices.DeleteFunc(n.avoided, func(a netip.AddrPort) bool { return !slices.Contains(addrs, a) })
}

// learned returns the arguments of the last call to learn, and the number of such calls.
func (n *nodeDialer[T]) learned() (origin string, addrs []netip.AddrPort, lists int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.origin, n.addrs, n.lists
}

// forget drops a learned address.
func (n *nodeDialer[T]) forget(addr netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addrs, n.avoided = without(n.addrs, addr), without(n.avoided, addr)
}

// avoid makes later dials prefer other nodes.
func (n *nodeDialer[T]) avoid(addr netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if slices.Contains(n.addrs, addr) {
		n.avoided = append(without(n.avoided, addr), addr)
	}
}

// accepted records that a node has accepted the SDK.
func (n *nodeDialer[T]) accepted() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.avoided, n.missed = nil, false
	if n.search != nil {
		n.search.cancel()
		n.search = nil
	}
}

// stop ends the search and waits for its goroutines.
func (n *nodeDialer[T]) stop() {
	n.accepted()
	n.searches.Wait()
}

func without(addrs []netip.AddrPort, drop ...netip.AddrPort) []netip.AddrPort {
	return slices.DeleteFunc(slices.Clone(addrs), func(a netip.AddrPort) bool { return slices.Contains(drop, a) })
}

// dial connects to addr. It returns a connection to a learned node instead if addr fails, is slow, or leads to an avoided node.
func (n *nodeDialer[T]) dial(ctx context.Context, addr string) dialed[T] {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan dialed[T], 1)
	go func() { result <- n.dialOne(ctx, addr, netip.AddrPort{}) }()
	var own dialed[T]
	select {
	case own = <-result:
	case <-time.After(headStart):
		select {
		case own = <-result:
		case found, ok := <-n.startSearch():
			if ok {
				cancel()
				(<-result).discard()
				return found
			}
			own = <-result
		}
	}
	if own.err == nil && !n.avoids(own.remote) {
		return own
	}
	if found, ok := n.awaitSearch(ctx, own.err == nil); ok {
		own.discard()
		return found
	}
	return own
}

func (n *nodeDialer[T]) avoids(addr netip.AddrPort) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.avoided, addr)
}

func (n *nodeDialer[T]) dialOne(ctx context.Context, origin string, at netip.AddrPort) dialed[T] {
	d, start := dialed[T]{origin: origin, learned: at.IsValid()}, time.Now()
	if d.conn, d.err = n.connect(ctx, origin, at); d.err == nil {
		remote, _ := netip.ParseAddrPort(d.conn.RemoteAddr().String())
		d.remote, d.took = netip.AddrPortFrom(remote.Addr().WithZone(""), remote.Port()), time.Since(start)
	}
	return d
}

// awaitSearch returns the connection of the search. A search that takes longer continues, and the next dial gets its result.
func (n *nodeDialer[T]) awaitSearch(ctx context.Context, reachedAvoided bool) (d dialed[T], ok bool) {
	found := n.startSearch()
	select {
	case d, ok = <-found:
		return d, ok
	default:
	}
	select {
	case d, ok = <-found:
	case <-time.After(n.patience(reachedAvoided)):
	case <-ctx.Done():
	}
	return d, ok
}

// patience returns how long a dial waits for the search. After a connection has merely broken, it does not wait at all.
func (n *nodeDialer[T]) patience(reachedAvoided bool) (wait time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.search == nil || n.search.awaited:
		return 0
	case n.missed:
		wait = searchTimeout
	case reachedAvoided:
		wait = avoidWait
	case len(n.avoided) > 0:
		wait = headStart
	}
	n.search.awaited, n.missed = wait > 0, false
	return wait
}

// startSearch returns the channel of the running search, and starts one if necessary.
func (n *nodeDialer[T]) startSearch() <-chan dialed[T] {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.search != nil {
		return n.search.found
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &search[T]{found: make(chan dialed[T]), cancel: cancel}
	origin, preferred := n.origin, without(n.addrs, n.avoided...)
	addrs := slices.Concat(preferred, n.avoided)
	n.search = s
	n.searches.Go(func() {
		defer close(s.found)
		defer cancel()
		d, ok := n.dialAny(ctx, origin, addrs, len(preferred))
		missed := ok && !s.offer(ctx, d)
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.search == s {
			n.search, n.missed = nil, missed
		}
	})
	return s.found
}

// offer passes d to a dial. If none takes it in time, offer closes the connection and returns false.
func (s *search[T]) offer(ctx context.Context, d dialed[T]) bool {
	select {
	case s.found <- d:
		return true
	case <-time.After(unclaimedTimeout):
	case <-ctx.Done():
	}
	d.discard()
	return false
}

// dialAny returns the first connection to one of addrs. Those from the index avoided on are a last resort.
func (n *nodeDialer[T]) dialAny(ctx context.Context, origin string, addrs []netip.AddrPort, avoided int) (d dialed[T], ok bool) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	results := make(chan dialed[T])
	for next, pending := 0, 0; !ok && (next < len(addrs) || pending > 0); {
		if next < len(addrs) && (next != avoided || pending == 0) {
			at := addrs[next]
			next, pending = next+1, pending+1
			n.searches.Go(func() {
				d := n.dialOne(ctx, origin, at)
				select {
				case results <- d:
				case <-ctx.Done():
					d.discard()
				}
			})
		}
		stagger := searchStagger
		if next == avoided {
			stagger = avoidedStagger
		}
		select {
		case d = <-results:
			pending, ok = pending-1, d.err == nil
		case <-time.After(stagger):
			if next == avoided {
				avoided = -1
			}
		case <-ctx.Done():
			return d, false
		}
	}
	return d, ok
}
