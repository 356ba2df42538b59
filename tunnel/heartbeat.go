package tunnel

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// connMux is a mux with its own connection. It adds the read loop and heartbeats.
type connMux struct {
	*mux
	c              *conn
	lastHeartbeat  atomic.Int64 // the connection's age when it sent the last heartbeat, or 0
	ackedHeartbeat atomic.Int64 // sequence number of the last acknowledged heartbeat
	rtt            atomic.Int64
	load           func() Load // supplies the load report for heartbeats; nil at the node's end

	tick         time.Duration // interval between the checks for silence, which also send the heartbeats
	idleTimeout  time.Duration
	grantsLeases bool
	graceLimit   time.Duration // the longest lease that fits the grace period for which the backend asks; set at the node's end
	keepIfSilent func() bool   // may be nil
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

// runTimers sends heartbeats, ends the tunnel if the peer goes silent, and retries Flush while the connection is congested.
func (m *connMux) runTimers() {
	beat := time.NewTicker(m.tick)
	defer beat.Stop()
	drain := time.NewTimer(time.Hour)
	defer drain.Stop()
	silent, lastRead := time.Duration(0), m.c.lastRead.Load()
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
			// Count ticks instead of elapsed time, so that a pause of this process does not look like a silent peer.
			now := m.c.lastRead.Load()
			heard := now != lastRead
			if silent, lastRead = silent+m.tick, now; heard || m.grantsLeases && m.c.handling.Load() {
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

// queueHeartbeat adds a heartbeat to the batch. The sequence number is a timestamp, so that recordRTT can compute the
// round-trip time from the acknowledgement.
func (m *connMux) queueHeartbeat() {
	f := wire.Frame{Type: wire.Heartbeat, Seq: uint64(m.c.age())}
	if m.load != nil {
		load := m.load()
		f.Size, f.Index = load.Permille, load.Sessions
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

// Probe sends a heartbeat and waits until the peer acknowledges that heartbeat or a later one.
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
		m.sendControl(&wire.Frame{Type: wire.HeartbeatAck, Seq: f.Seq, Size: m.grant()})
	}
}
