package tunnel

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// connMux is a mux with its own connection. It adds the read loop, the heartbeats with their round trip, the detection of a silent peer
// and, at the node's end, the granting of the backend's lease.
type connMux struct {
	*mux
	c              *conn        // the mux's transport, whose core it shares
	lastHeartbeat  atomic.Int64 // the connection's age when it sent the last heartbeat, or 0
	ackedHeartbeat atomic.Int64 // sequence number of the last acknowledged heartbeat, or 0
	rtt            atomic.Int64 // the round trip of that heartbeat, or 0
	granter        leaseGranter // inactive at the backend's end, and without Config.BackendLease
	lastGrant      time.Time    // starts at the registration; by time.Now, as Config.Now may run fast; owned by the reader

	// These fields, the load callback and the settings for detecting a silent peer, are constant once Run has begun.
	load         func() Load   // supplies the load report for heartbeats; nil at the node's end
	tick         time.Duration // interval between the checks for silence, which also send the heartbeats
	idleTimeout  time.Duration // the peer's silence after which the tunnel ends
	keepIfSilent func() bool   // can postpone that end; may be nil
}

func newConnMux(c *conn, peerWindow int) *connMux {
	c.setDefaultKeepAlive()
	c.limitUnsentIfFar()
	return &connMux{mux: newMux(&c.core, c, peerWindow), c: c, tick: c.cfg.Heartbeat, idleTimeout: c.cfg.NativeIdle}
}

// RTT returns the round-trip time of the last acknowledged heartbeat, or 0 if there is none yet.
func (m *connMux) RTT() time.Duration { return time.Duration(m.rtt.Load()) }

// Close ends the tunnel. It keeps writing queued frames for up to Config.Linger.
func (m *connMux) Close(reason string) { m.c.closeWithError(newError(reason, nil)) }

func (m *connMux) KeepIfSilent(keep func() bool) { m.keepIfSilent = keep }

// runTimers sends heartbeats, ends the tunnel if the peer is silent for idleTimeout and keepIfSilent does not object, and retries Flush
// while the connection is congested. When the tunnel has ended, it ends all rooms and returns.
func (m *connMux) runTimers() {
	beat := time.NewTicker(m.tick)
	defer beat.Stop()
	drain := time.NewTimer(time.Hour)
	defer drain.Stop()

	silent := time.Duration(0)
	lastRead := m.c.lastRead.Load()

	for {
		select {
		case <-m.done:
			m.endRooms()
			return
		case <-m.c.pollDrain:
			drain.Reset(drainPoll)
		case <-drain.C:
			m.Flush()
		case <-beat.C:
			// Add this tick to the peer's silence, or reset the silence if data has arrived or the reader of a backend with a lease is busy.
			// Ticks count instead of elapsed time, so that a pause of this process does not look like a silent peer.
			now := m.c.lastRead.Load()
			heard := now != lastRead
			silent += m.tick
			lastRead = now
			if heard || m.granter.isActive() && m.c.handling.Load() {
				silent = 0
			}

			if silent >= m.idleTimeout && (m.keepIfSilent == nil || !m.keepIfSilent()) {
				m.c.closeWithError(newError(ReasonIdle, fmt.Errorf("no data from peer for %v", silent)))
				continue
			}

			if m.heartbeatDue(heard) {
				m.queueHeartbeat()
				m.Flush()
			}
		}
	}
}

// queueHeartbeat adds a heartbeat to the batch, with the load report at a backend's end, and remembers its time. The sequence number is
// that timestamp, so that recordRTT can compute the round-trip time from the acknowledgement.
func (m *connMux) queueHeartbeat() {
	f := wire.Frame{Type: wire.Heartbeat, Seq: uint64(m.c.age())}
	if m.load != nil {
		load := m.load()
		f.Size = load.Permille
		f.Index = load.Sessions
	}
	m.lastHeartbeat.Store(int64(f.Seq))
	m.sendControl(&f)
}

func (m *connMux) recordRTT(seq uint64) {
	sent := time.Duration(seq)
	if now := m.c.age(); sent >= 0 && sent <= now {
		m.rtt.Store(int64(max(now-sent, 1)))
		m.ackedHeartbeat.Store(int64(sent))
	}
}

// Probe sends a heartbeat and waits until the peer acknowledges that heartbeat or a later one. It fails if the tunnel or ctx ends first.
func (m *connMux) Probe(ctx context.Context) error {
	sentAt := int64(m.c.age())
	m.queueHeartbeat()
	m.Flush()
	return m.c.poll(ctx, probePoll/5, func() bool { return m.ackedHeartbeat.Load() >= sentAt })
}

func (m *connMux) handleHeartbeat(f *wire.Frame) {
	if f.Type == wire.HeartbeatAck {
		m.recordRTT(f.Seq)
	} else {
		m.lastGrant = time.Now()
		granted := m.granter.grant(m.cfg.NodeLease)
		m.sendControl(&wire.Frame{Type: wire.HeartbeatAck, Seq: f.Seq, Size: uint32(granted.Milliseconds())})
	}
}

// heartbeatDue reports whether a tick sends a heartbeat. Every tick does, unless this end grants the backend a lease. Then the node must
// hold its own lease, and either have heard nothing since the last tick (heard is false) or have sent no heartbeat for Config.Heartbeat.
func (m *connMux) heartbeatDue(heard bool) bool {
	if !m.granter.isActive() {
		return true
	}
	// For a backend with a lease, send a heartbeat only if nothing was read since the last tick, as when the reader is busy, or once
	// per Config.Heartbeat to measure the round trip. Otherwise the lease's grants show that the node is alive. A node without a lease of
	// its own stays silent, so that the backend tries another node.
	return m.cfg.NodeLease.Held() && (!heard || m.c.age()-time.Duration(m.lastHeartbeat.Load()) >= m.cfg.Heartbeat)
}

// quietAfter is the silence after which a backend has missed a renewal of its lease. It exceeds the longest time between two renewals.
const quietAfter = leaseTick + leaseTick/2

// IsQuiet reports whether a backend with a lease has been silent for longer than quietAfter, and so has missed a renewal. It is false while
// the reader is busy, because the peer's frames may be waiting.
func (m *connMux) IsQuiet() bool {
	return m.granter.isActive() && !m.c.handling.Load() && m.c.age()-time.Duration(m.c.lastRead.Load()) > quietAfter
}

// AbandonedFor implements [Tunnel]. A backend checks for silence once per renewal.
func (m *connMux) AbandonedFor() time.Duration {
	if !m.granter.isActive() || !m.c.closed.Load() || m.c.cause.Reason != ReasonIdle {
		return 0
	}
	silence := min(time.Since(m.lastGrant), m.c.age()-time.Duration(m.c.lastRead.Load()))
	return max(silence-SilentNodeTimeout-RenewInterval(m.granter.longest()), 0)
}

// blockedAfter is how long the node's reader must have worked on one read to count as blocked.
const blockedAfter = time.Second

// IsBlocked implements [Tunnel]. It reports whether the reader has been handling one read for longer than blockedAfter.
func (m *connMux) IsBlocked() bool {
	return m.c.handling.Load() && m.c.age()-time.Duration(m.c.lastRead.Load()) > blockedAfter
}
