package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file chooses the path of a link connection: direct if possible, and otherwise through one relay.

const (
	headStart     = 500 * time.Millisecond // time that each path gets before the next one is dialed too
	nearestRelays = 4                      // relays per dial that are chosen by round trip
	randomRelays  = 2                      // further relays per dial, so that repeated dials try every node
	relayPause    = 2 * time.Second        // time without relay attempts after all paths to a node have failed
	directRetry   = 5 * time.Second        // interval at which a relayed connection tests the direct path
	returnGap     = 100 * time.Millisecond // time between two connections that return to the direct path
)

// linkPaths tracks the relayed connections that this node has dialed, and its failed dials.
type linkPaths struct {
	mu       sync.Mutex
	relayed  []*relayedConn // oldest first
	failedAt map[wire.LeaseID]time.Time
}

func (p *linkPaths) recordFailure(to wire.LeaseID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failedAt == nil {
		p.failedAt = map[wire.LeaseID]time.Time{}
	}
	maps.DeleteFunc(p.failedAt, func(_ wire.LeaseID, at time.Time) bool { return time.Since(at) >= relayPause })
	p.failedAt[to] = time.Now()
}

// pauseLeft returns how long dials to a node must still avoid relays after a failed dial. The pause keeps relays from dialing a dead node
// at every retry.
func (p *linkPaths) pauseLeft(to wire.LeaseID) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(0, time.Until(p.failedAt[to].Add(relayPause)))
}

// Relay returns the node that relays this node's oldest relayed link connection to a peer, and when that connection was opened. via is ""
// if no connection to the peer is relayed.
func (l *Links) Relay(to wire.LeaseID) (via string, since time.Time) {
	l.paths.mu.Lock()
	defer l.paths.mu.Unlock()
	for _, c := range l.paths.relayed {
		if c.to == to {
			return c.via.Node, c.since
		}
	}
	return "", time.Time{}
}

type dialResult struct {
	conn net.Conn
	via  Member // zero for the direct path
	took time.Duration
	err  error
}

// dialAnyPath dials a node's direct path and then one relay after another, and returns the first link connection. The next attempt starts
// when an earlier one fails or after headStart. The relays are dialed again after relayPause, while the direct dial has no result. If all
// paths fail, dials to that node avoid relays for relayPause.
func (l *Links) dialAnyPath(ctx context.Context, to placement.Lease) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	results := make(chan dialResult)
	go l.offerPath(ctx, to, Member{}, results)
	next := time.NewTimer(max(l.directHeadStart(to), l.paths.pauseLeft(to.ID)))
	defer next.Stop()

	relays := chooseRelays(l.members(), l.self, to.Node)
	directFailed := false
	var errs []error
	for started := 1; len(errs) < started; {
		select {
		case r := <-results:
			if r.err == nil {
				return l.trackPath(r, to), nil
			}
			errs = append(errs, r.err)
			if started == 1 && l.paths.pauseLeft(to.ID) > 0 {
				// All paths have failed a moment ago. Try no relay yet, so that the relays do not dial a dead node at every retry.
				return nil, r.err
			}
			directFailed = directFailed || r.via.Node == ""
		case <-next.C:
			// A path that drops packets reports no error, so the next attempt starts without waiting for one.
			if len(relays) == 0 && !directFailed {
				relays = chooseRelays(l.members(), l.self, to.Node)
			}
		case <-ctx.Done():
			return nil, errors.Join(append(errs, ctx.Err())...)
		}

		if len(relays) > 0 {
			go l.offerPath(ctx, to, relays[0], results)
			started++
			wait := headStart
			relays = relays[1:]
			if len(relays) == 0 {
				wait = relayPause
			}
			next.Reset(wait)
		}
	}

	l.paths.recordFailure(to.ID)
	return nil, errors.Join(errs...)
}

// directHeadStart returns how long a direct dial runs before the first relay is dialed: headStart plus the three round trips to the node
// that a direct dial takes.
func (l *Links) directHeadStart(to placement.Lease) time.Duration {
	peer, _ := l.gossip().Member(to.Node)
	return headStart + 3*peer.RTT
}

// dialPathOf dials a link connection on the same path, direct or through a relay, that another connection to the node takes, and tries no
// other path. A link has many lanes. If each lane searched for its own path, a slow peer would get several more handshakes for every
// handshake that it has failed to answer in time.
func (l *Links) dialPathOf(ctx context.Context, to placement.Lease, other net.Conn) (net.Conn, error) {
	var relay Member
	if relayed, ok := other.(*relayedConn); ok {
		relay = relayed.via
	}
	r := l.dialPath(ctx, to, relay)
	if r.err != nil {
		return nil, r.err
	}
	return l.trackPath(r, to), nil
}

// dialPath dials a link connection to a node through the given relay, or directly if relay is the zero Member, and times the dial.
func (l *Links) dialPath(ctx context.Context, to placement.Lease, relay Member) dialResult {
	r := dialResult{via: relay}
	began := time.Now()
	if relay.Node == "" {
		r.conn, r.err = l.port.Dial(ctx, to.NodeAddr, to.Node, nodeport.Link)
	} else {
		r.conn, r.err = l.port.DialRelayed(ctx, nodeport.Route{
			RelayAddr: relay.NodeAddr, RelayID: relay.Node, Request: binary.BigEndian.AppendUint64(nil, uint64(to.ID)),
			NodeID: to.Node, KeyHash: to.Key,
		})
	}
	r.took = time.Since(began)
	return r
}

// offerPath dials one path to a node with dialPath, and sends the result to results. If ctx ends first, it closes the new connection.
func (l *Links) offerPath(ctx context.Context, to placement.Lease, relay Member, results chan<- dialResult) {
	r := l.dialPath(ctx, to, relay)
	select {
	case results <- r:
	case <-ctx.Done():
		if r.err == nil {
			_ = r.conn.Close()
		}
	}
}

// chooseRelays returns the nodes to try as relays for one dial: the nearestRelays best ones, and then randomRelays random ones of the rest.
// Any node with a lease qualifies, except the link's two ends. It ranks the nearest node of every region before a second node of any
// region, because the nodes of one region often lose the same paths. Nodes that are draining or not live rank last.
func chooseRelays(members []Member, from, to string) []Member {
	members = slices.DeleteFunc(members, func(m Member) bool { return m.Lease == 0 || m.Node == from || m.Node == to })
	slices.SortStableFunc(members, func(a, b Member) int { return cmp.Compare(cmp.Or(a.RTT, time.Hour), cmp.Or(b.RTT, time.Hour)) })

	rank := map[wire.LeaseID]int{}
	inRegion := map[string]int{}
	for _, m := range members {
		if m.Status != "live" || m.Draining {
			rank[m.Lease] = len(members)
			continue
		}
		rank[m.Lease] = inRegion[m.Region]
		inRegion[m.Region]++
	}
	slices.SortStableFunc(members, func(a, b Member) int { return cmp.Compare(rank[a.Lease], rank[b.Lease]) })

	if len(members) <= nearestRelays+randomRelays {
		return members
	}
	rest := members[nearestRelays:]
	rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	return members[:nearestRelays+randomRelays]
}

// relayedConn is a link connection through a relay. It owns the goroutine that tests the direct path.
type relayedConn struct {
	net.Conn
	paths       *linkPaths
	to          wire.LeaseID
	via         Member
	since       time.Time
	stopTesting context.CancelFunc
}

// NetConn returns the underlying connection.
func (c *relayedConn) NetConn() net.Conn { return c.Conn }

func (c *relayedConn) Close() error {
	c.stopTesting()
	c.paths.mu.Lock()
	c.paths.relayed = slices.DeleteFunc(c.paths.relayed, func(other *relayedConn) bool { return other == c })
	c.paths.mu.Unlock()
	return c.Conn.Close()
}

// relayedTo returns the relayed connections to a node, oldest first.
func (p *linkPaths) relayedTo(to wire.LeaseID) []*relayedConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.relayed), func(c *relayedConn) bool { return c.to != to })
}

// isOldest reports whether c is the oldest relayed connection to its node. Only the oldest tests the direct path, on behalf of all.
func (c *relayedConn) isOldest() bool { return slices.Index(c.paths.relayedTo(c.to), c) == 0 }

// trackPath returns the connection of a successful dial. If the connection is relayed, trackPath also registers it and starts a goroutine
// that closes it once the direct path works again.
func (l *Links) trackPath(r dialResult, to placement.Lease) net.Conn {
	if r.via.Node == "" {
		return r.conn
	}

	ctx, cancel := context.WithCancel(context.Background())
	c := &relayedConn{Conn: r.conn, paths: &l.paths, to: to.ID, via: r.via, since: time.Now(), stopTesting: cancel}
	l.paths.mu.Lock()
	l.paths.relayed = append(l.paths.relayed, c)
	l.paths.mu.Unlock()

	if c.isOldest() {
		l.log.Info("link is relayed, because the direct path does not respond", "peer", to.Node, "via", r.via.Node)
	}
	go l.closeWhenDirectWorks(ctx, c, to, r.took)
	return c
}

// closeWhenDirectWorks tests the direct path to c's node every directRetry, while c is the oldest relayed connection to that node. Once a
// direct handshake is fast enough to win the next dial against the relay, it closes all relayed connections to the node. The links then
// dial again and resume without loss.
func (l *Links) closeWhenDirectWorks(ctx context.Context, c *relayedConn, to placement.Lease, relayTook time.Duration) {
	retry := time.NewTicker(directRetry)
	defer retry.Stop()
	for {
		select {
		case <-retry.C:
		case <-ctx.Done():
			return
		case <-l.stopped:
			return
		}
		if !c.isOldest() {
			continue
		}

		dialCtx, cancel := context.WithTimeout(ctx, l.directHeadStart(to)+relayTook)
		direct, err := l.port.Dial(dialCtx, to.NodeAddr, to.Node, nodeport.Link)
		cancel()
		if err == nil {
			l.log.Info("link returns to the direct path", "peer", to.Node)
			_ = direct.Close()
			l.closeInTurn(l.paths.relayedTo(to.ID))
			return
		}
	}
}

// closeInTurn stops the direct-path tests of relayed link connections, and then closes them one by one, with a pause of returnGap after
// each. A link also redials its connections one by one, and the rooms on each connection keep running until it is closed.
func (l *Links) closeInTurn(conns []*relayedConn) {
	for _, c := range conns {
		c.stopTesting()
	}
	for _, c := range conns {
		_ = c.Close()
		select {
		case <-time.After(returnGap):
		case <-l.stopped:
			return
		}
	}
}
