package client

import (
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/pipe"
)

// Recorder observes sessions. The server calls it for joins and ends, and with Config.MeasureTraffic once per ping interval for
// each session, but never for a message. Its methods must not block.
type Recorder interface {
	Joined(Join)
	Measured(Measurement)
	Disconnected(Disconnect)
}

// Join describes a successful join, and the time that each of its parts took.
type Join struct {
	SessionInfo
	Resumed   bool          // whether the client continues an earlier session
	Handshake time.Duration // from accepting the connection until the client had sent its request
	Login     time.Duration // for verifying the token
	Backend   time.Duration // for finding the room's backend
}

// Measurement holds a session's traffic since its previous measurement.
type Measurement struct {
	SessionInfo
	Traffic    pipe.Stats
	RTTChanged bool // whether the round trip differs much from the last one that was reported as changed, or from the join's
}

// minRTTChange keeps the jitter of fast connections from counting as a change.
const minRTTChange = 20 * time.Millisecond

// measured holds the totals that the recorder already has. The sweep and the reader share it.
type measured struct {
	mu    sync.Mutex
	stats pipe.Stats
}

// measure passes the connection's new traffic to the recorder, and returns the totals.
func (c *client) measure() pipe.Stats {
	if !c.srv.cfg.MeasureTraffic {
		return pipe.Stats{}
	}
	c.measured.mu.Lock()
	defer c.measured.mu.Unlock()
	now, last := c.pc.Stats(), &c.measured.stats
	if now == (pipe.Stats{}) { // a closed socket has no statistics
		return *last
	}
	now.RTT = c.rtt.or(now.RTT)
	m := Measurement{SessionInfo: c.infoWithRTT(now.RTT), Traffic: pipe.Stats{
		RTT: now.RTT, BytesIn: advance(&last.BytesIn, now.BytesIn), BytesOut: advance(&last.BytesOut, now.BytesOut),
		PacketsOut: advance(&last.PacketsOut, now.PacketsOut), PacketsLost: advance(&last.PacketsLost, now.PacketsLost),
	}}
	if m.RTTChanged = (now.RTT - last.RTT).Abs() >= max(minRTTChange, min(now.RTT, last.RTT)/2); m.RTTChanged {
		last.RTT = now.RTT
	}
	c.srv.deps.Recorder.Measured(m)
	return now
}

// advance raises *last to now, and returns the difference. QUIC lowers its count if a packet was only late.
func advance(last *uint64, now uint64) uint64 {
	added := max(now, *last) - *last
	*last += added
	return added
}
