package sdk

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/failback"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/sdk/internal/nearer"
)

// This file moves a connected client to a nearer node. sdk/js/client/nearer.js does the same for the JavaScript client.
const (
	// nearEnough is the round trip to its node below which a client stops looking for a nearer node, and sends no probes.
	nearEnough = 20 * time.Millisecond
	// Before a client moves to a nearer node, it requires that node to stay ready for longer than a backend does: by clientExtraWait plus a
	// random part of clientSpread.
	clientExtraWait = 5 * time.Second
	clientSpread    = 12 * time.Second
	// nearerSearch is how long a client keeps searching for a nearer node, which may be down for now. longNearerSearch applies instead
	// if the client was connected to a nearer node before.
	nearerSearch     = 10 * time.Minute
	longNearerSearch = 24 * time.Hour
	// ownSamples is how many times each round of probes measures the current node's round trip, so that jitter makes no node look nearer.
	ownSamples = 3
)

// nodeTarget is a way to reach one node: a URL and, optionally, a learned IP address and port to dial in place of the URL's host.
type nodeTarget struct {
	origin string         // a URL
	at     netip.AddrPort // if valid, a learned address that replaces the URL's host
}

// nearerFinder moves a client to the nearest of the nodes that the client knows. One goroutine uses it at a time.
type nearerFinder struct {
	// These fields are the client's configuration and the parts that the finder uses to probe and try other nodes. They never change.
	cfg     *ClientConfig // for Addrs, StayAtNode, Log and the gauges
	dialer  *dial.Dialer  // for the gauges
	regions *regionList   // further candidates
	join    *joiner       // opens the connection of a trial
	queue   *sendQueue    // has the outbox of the current connection, and keeps messages for a trial

	returnWait failback.Wait // grows with each return that has failed or not lasted
	former     formerNode    // zero until the first connection has ended
}

// formerNode describes the nearest of a client's earlier connections: how it was dialed, the address that answered, and its round trip.
type formerNode struct {
	target nodeTarget     // how it was dialed
	remote netip.AddrPort // the address that answered
	rtt    time.Duration  // its shortest round trip; 0 before the first connection has ended
}

func (n formerNode) isAt(t nodeTarget) bool {
	return t == n.target || t.at.IsValid() && t.at == n.remote
}

// start looks for a nearer node in the background, unless StayAtNode is set, and closes conn once such a node has the session. The returned
// function ends the search, remembers conn's node if it is the nearest so far, and returns the new connection. Without one, it reports the
// loss of conn to h.returnWait, the backoff between moves, and returns nil. That function may be called more than once.
func (h *nearerFinder) start(ctx context.Context, conn *connection) (stop func() *connection) {
	if h.cfg.StayAtNode {
		return func() *connection { return nil }
	}

	ctx, cancel := context.WithCancel(ctx)
	found := make(chan *connection, 1)
	go func() {
		next := h.search(ctx, conn)
		found <- next
		if next != nil {
			conn.t.Close()
		}
	}()

	return sync.OnceValue(func() *connection {
		cancel()
		next := <-found
		if h.former.rtt == 0 || conn.leastRTT < h.former.rtt {
			h.former = formerNode{conn.target, conn.remote, conn.leastRTT}
		}
		if next == nil {
			h.returnWait.Lost(time.Now(), nearer.LastingTime)
		}
		return next
	})
}

// search probes the other nodes at intervals, tests a nearer one that has stayed ready with a trial, and returns the new connection. After
// a failed trial, it waits longer and goes on. It returns nil once ctx ends, the current node is near enough, or the search's time is over.
func (h *nearerFinder) search(ctx context.Context, conn *connection) *connection {
	var survey nearer.Survey[nodeTarget]
	gauges := gaugeSet{cfg: h.cfg, dialer: h.dialer}
	defer gauges.release()

	began := time.Now()
	wait := h.drawWait()
	for pause := nearer.FirstDelay(); conn.leastRTT >= nearEnough && chans.Sleep(ctx, pause); pause = nearer.Interval {
		if age := time.Since(began); age > longNearerSearch || age > nearerSearch && !h.isDisplaced(conn) {
			return nil
		}
		h.probe(ctx, conn, &survey, &gauges)

		target, _, ok := survey.Choice(conn.leastRTT, wait)
		if !ok {
			continue
		}

		t := trial{join: h.join, queue: h.queue, current: conn}
		next, err := t.run(ctx, target)
		if err == nil {
			h.returnWait.Returned(time.Now())
			return next
		}

		h.cfg.Log.Debug("staying at "+conn.addr+", although another node is nearer", "err", err)
		h.returnWait.SetBack()
		// Record the target as not ready, so that it must stay ready for a whole new wait before the next trial.
		survey.Record(time.Now(), target, false, 0)
		wait = h.drawWait()
	}
	return nil
}

// isDisplaced reports whether the client was once connected to a node that is nearer than the node of conn.
func (h *nearerFinder) isDisplaced(conn *connection) bool {
	return h.former.rtt > 0 && nearer.Nearer(h.former.rtt, conn.leastRTT)
}

// isMissed reports whether target once led to a node that is nearer than the node of conn. Such a target is never classed as far,
// because its node may only be busy after a restart, and a host name may resolve to that node again.
func (h *nearerFinder) isMissed(conn *connection, target nodeTarget) bool {
	return h.isDisplaced(conn) && h.former.isAt(target)
}

func (h *nearerFinder) drawWait() time.Duration {
	return nearer.DrawWait(&h.returnWait) + clientExtraWait + rand.N(clientSpread)
}

// candidates returns the targets to probe: the configured addresses, those of the regions and the learned nodes, without duplicates. It
// leaves out conn's own target, unless that target once led to a nearer node.
func (h *nearerFinder) candidates(conn *connection) (targets []nodeTarget) {
	add := func(t nodeTarget) {
		if !slices.Contains(targets, t) && (t != conn.target || h.isMissed(conn, t)) {
			targets = append(targets, t)
		}
	}

	for _, addr := range slices.Concat(h.cfg.Addrs, h.regions.list()) {
		add(nodeTarget{origin: addr})
	}
	if learned := conn.learned.Load(); learned != nil {
		for _, at := range *learned {
			if at != conn.remote {
				add(nodeTarget{conn.origin, at})
			}
		}
	}
	return targets
}

// probe measures the round trips to the current node and to the other nodes that are due and not plainly far, and records the results in
// survey. While the session cannot move without loss, or the current node is near enough, it records the other nodes as not ready without
// probing them. A target that once led to a nearer node also counts as not ready until it is nearer again.
func (h *nearerFinder) probe(ctx context.Context, conn *connection, survey *nearer.Survey[nodeTarget], gauges *gaugeSet) {
	now := time.Now()
	due := survey.Due(now, h.candidates(conn), conn.leastRTT)
	due = slices.DeleteFunc(due, survey.IsPlainlyFar) // unlike backends, clients are too many to keep probing

	movable := len(due) > 0
	for i := 0; i < ownSamples && movable; i++ {
		movable = conn.askMovable(ctx, h.queue.attached())
	}

	results := make([]probeResult, len(due))
	if movable && conn.leastRTT >= nearEnough {
		results = gauges.read(ctx, due)
	}
	for i, target := range due {
		isNotBack := h.isMissed(conn, target) && !nearer.Nearer(results[i].rtt, conn.leastRTT)
		survey.Record(now, target, results[i].ready && !isNotBack, results[i].rtt)
	}
}
