package dial

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// These times decide when a dial turns to the learned nodes, and how long it searches among them. sdk/js/backend/network/nodes.js has the
// same rules.
const (
	// headStart is how long a configured address is dialed before the learned nodes are tried too.
	headStart = 250 * time.Millisecond
	// avoidWait is how long a dial that has reached an avoided node waits for a connection to another node. See Nodes.Avoid.
	avoidWait = 500 * time.Millisecond
	// searchStagger is how long a search among the learned nodes waits for its dials before it also dials the next address.
	searchStagger = 150 * time.Millisecond
	// avoidedStagger replaces searchStagger before a search dials the first address that was passed to Nodes.Avoid.
	avoidedStagger = time.Second
	searchTimeout  = 3 * time.Second
	// unclaimedTimeout is how long a search keeps a connection that no dial takes. A node closes a silent connection after 5 seconds.
	unclaimedTimeout = 2 * time.Second
)

// Endpoint is the interface that Nodes needs of a new connection to a node: its remote address, and Close. The SDK has sent no secret yet.
type Endpoint interface {
	RemoteAddr() net.Addr
	Close() error
}

// Result has the connection or the error of a dial, and says which address has answered and how fast.
type Result[T Endpoint] struct {
	Conn T // open if Err is nil
	Err  error
	// Origin is the configured address whose scheme and TLS name the connection has.
	Origin  string
	Learned bool           // an announced address was dialed in place of Origin's host
	Remote  netip.AddrPort // the address that has answered; zero after a failure
	Took    time.Duration  // zero after a failure
}

// Discard closes the connection of a successful dial whose result is not needed. After a failed dial, it does nothing.
func (d Result[T]) Discard() {
	if d.Err == nil {
		_ = d.Conn.Close()
	}
}

// Nodes connects to a configured address, or else to a node whose address the cluster has announced. It dials those nodes
// in the background, so that unreachable ones do not delay the configured addresses. It is safe for concurrent use.
type Nodes[T Endpoint] struct {
	// Connect dials origin. If at is valid, it dials that address instead, and still verifies the name in origin. It must be set
	// before the first dial.
	Connect func(ctx context.Context, origin string, at netip.AddrPort) (T, error)

	searches sync.WaitGroup // the goroutines of all searches, including canceled ones

	mu      sync.Mutex       // guards the fields below
	origin  string           // the configured address that has led to addrs
	addrs   []netip.AddrPort // the learned addresses; replaced, but never changed in place
	lists   int              // number of calls to Learn
	avoided []netip.AddrPort // the learned addresses that have failed or sent the SDK away since Accepted, the most recent last
	search  *search[T]       // nil if none is running
	missed  bool             // the last search succeeded, but no dial took its connection
}

// search is one try, in the background, to connect to any learned address. It has the channel for the connection, and can be canceled.
type search[T Endpoint] struct {
	found   chan Result[T] // closed when the search has ended
	cancel  context.CancelFunc
	awaited bool // a dial has already waited for it; guarded by Nodes.mu
}

// Learn replaces the learned addresses and the configured address that has led to them. It counts the call, and stops avoiding addresses
// that are no longer listed.
func (n *Nodes[T]) Learn(origin string, addrs []netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.origin = origin
	n.addrs = addrs
	n.lists++
	n.avoided = slices.DeleteFunc(n.avoided, func(a netip.AddrPort) bool { return !slices.Contains(addrs, a) })
}

// Learned returns the arguments of the last call to Learn, without the forgotten addresses, and the number of such calls.
func (n *Nodes[T]) Learned() (origin string, addrs []netip.AddrPort, lists int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.origin, n.addrs, n.lists
}

// Forget removes addr from the learned addresses and from the avoided ones.
func (n *Nodes[T]) Forget(addr netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addrs = without(n.addrs, addr)
	n.avoided = without(n.avoided, addr)
}

// Avoid makes later dials prefer other nodes to addr, until Accepted is called. It ignores an address that is not among the learned ones.
func (n *Nodes[T]) Avoid(addr netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if slices.Contains(n.addrs, addr) {
		n.avoided = append(without(n.avoided, addr), addr)
	}
}

// Accepted is called when a node has accepted the SDK. It cancels the search for a learned node, and clears the list of avoided nodes.
func (n *Nodes[T]) Accepted() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.avoided = nil
	n.missed = false
	if n.search != nil {
		n.search.cancel()
		n.search = nil
	}
}

// Stop cancels the search for a learned node, clears the avoided nodes, and waits for the goroutines of all searches.
func (n *Nodes[T]) Stop() {
	n.Accepted()
	n.searches.Wait()
}

func without(addrs []netip.AddrPort, drop ...netip.AddrPort) []netip.AddrPort {
	return slices.DeleteFunc(slices.Clone(addrs), func(a netip.AddrPort) bool { return slices.Contains(drop, a) })
}

// Dial connects to addr. If addr fails, takes longer than headStart or leads to an avoided node, it also searches among the learned nodes,
// and returns the connection to one of those if that comes in time. Otherwise it returns the result of addr.
func (n *Nodes[T]) Dial(ctx context.Context, addr string) Result[T] {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan Result[T], 1)
	go func() { result <- n.DialOne(ctx, addr, netip.AddrPort{}) }()

	var own Result[T]
	select {
	case own = <-result:
	case <-time.After(headStart):
		searched := n.startSearch()
		select {
		case own = <-result:
		case found, ok := <-searched:
			if ok {
				// A learned node has answered first. The dial of addr may still succeed, so wait for it and close its connection.
				cancel()
				(<-result).Discard()
				return found
			}
			own = <-result
		}
	}

	if own.Err == nil && !n.avoids(own.Remote) {
		return own
	}

	found, ok := n.awaitSearch(ctx, own.Err == nil)
	if !ok {
		return own
	}
	own.Discard()
	return found
}

// DialStaggered is like Dial, but also tries the other configured addresses, one after another, while addr is silent.
func (n *Nodes[T]) DialStaggered(ctx context.Context, addr string, others []string) Result[T] {
	try := func(ctx context.Context, a string) (d Result[T], ok bool) {
		if a == addr {
			d = n.Dial(ctx, a)
		} else {
			d = n.DialOne(ctx, a, netip.AddrPort{})
		}
		return d, d.Err == nil
	}
	d, _ := Staggered(ctx, append([]string{addr}, others...), try, Result[T].Discard)
	return d
}

// DialOne calls Connect once, and tries no other node. It returns the error, or the connection with the address that has answered and the
// time that the dial took.
func (n *Nodes[T]) DialOne(ctx context.Context, origin string, at netip.AddrPort) Result[T] {
	d := Result[T]{Origin: origin, Learned: at.IsValid()}
	start := time.Now()
	d.Conn, d.Err = n.Connect(ctx, origin, at)
	if d.Err != nil {
		return d
	}
	remote, _ := netip.ParseAddrPort(d.Conn.RemoteAddr().String())
	d.Remote = netip.AddrPortFrom(remote.Addr().WithZone(""), remote.Port())
	d.Took = time.Since(start)
	return d
}

func (n *Nodes[T]) avoids(addr netip.AddrPort) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.avoided, addr)
}

// awaitSearch starts the search for a learned node if none runs, and waits for its connection for as long as beginWait allows. If the
// search takes longer, ok is false. The search then continues, and the next dial gets its result.
func (n *Nodes[T]) awaitSearch(ctx context.Context, reachedAvoided bool) (d Result[T], ok bool) {
	found := n.startSearch()
	select {
	case d, ok = <-found:
		return d, ok
	default:
	}

	wait := n.beginWait(reachedAvoided)
	select {
	case d, ok = <-found:
	case <-time.After(wait):
	case <-ctx.Done():
	}
	return d, ok
}

// beginWait returns how long a dial waits for the search to connect to a learned node. The wait is longest if no dial took the last
// search's connection, shorter if this dial has reached an avoided node, and shortest if some node is avoided. Otherwise it is 0, as after
// a connection has merely broken. Only one dial waits for each search, so beginWait marks the search as awaited.
func (n *Nodes[T]) beginWait(reachedAvoided bool) (wait time.Duration) {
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

	n.search.awaited = wait > 0
	n.missed = false
	return wait
}

// startSearch returns the channel of the running search, and starts one if necessary. A search dials the learned addresses in the
// background, the avoided ones last, offers its first connection on the channel, and then closes the channel.
func (n *Nodes[T]) startSearch() <-chan Result[T] {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.search != nil {
		return n.search.found
	}

	ctx, cancel := context.WithCancel(context.Background())
	s := &search[T]{found: make(chan Result[T]), cancel: cancel}
	origin := n.origin
	preferred := without(n.addrs, n.avoided...)
	addrs := slices.Concat(preferred, n.avoided)
	n.search = s

	n.searches.Go(func() {
		defer close(s.found)
		defer cancel()
		d, ok := n.dialAny(ctx, origin, addrs, len(preferred))
		missed := false
		if ok {
			missed = !s.offer(ctx, d)
		}

		n.mu.Lock()
		defer n.mu.Unlock()
		if n.search == s {
			n.search = nil
			n.missed = missed
		}
	})
	return s.found
}

// offer passes the connection d to a waiting call of Dial, and returns true. If none takes it within unclaimedTimeout, or ctx ends, offer
// closes d and returns false.
func (s *search[T]) offer(ctx context.Context, d Result[T]) bool {
	select {
	case s.found <- d:
		return true
	case <-time.After(unclaimedTimeout):
	case <-ctx.Done():
	}
	d.Discard()
	return false
}

// dialAny dials addrs with staggered starts, and returns the first connection. ok is false if all fail or searchTimeout passes. The
// addresses from addrs[avoided] on are dialed only once the others have failed, or after the longer delay avoidedStagger.
func (n *Nodes[T]) dialAny(ctx context.Context, origin string, addrs []netip.AddrPort, avoided int) (d Result[T], ok bool) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()

	results := make(chan Result[T])
	var next, pending int
	for next < len(addrs) || pending > 0 {
		if next < len(addrs) && (next != avoided || pending == 0) {
			at := addrs[next]
			next++
			pending++
			n.searches.Go(func() {
				d := n.DialOne(ctx, origin, at)
				select {
				case results <- d:
				case <-ctx.Done():
					d.Discard()
				}
			})
		}

		stagger := searchStagger
		if next == avoided {
			stagger = avoidedStagger
		}
		select {
		case d = <-results:
			if d.Err == nil {
				return d, true
			}
			pending--
		case <-time.After(stagger):
			if next == avoided {
				// The other addresses have had their head start, so stop holding back the avoided ones.
				avoided = -1
			}
		case <-ctx.Done():
			return d, false
		}
	}
	return d, false
}
