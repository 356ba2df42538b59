package client

import (
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// Recorder observes sessions. The server calls it for joins and ends, and with Config.MeasureTraffic once per ping interval for
// each session, but never for a message. Its methods must not block.
type Recorder interface {
	Joined(Join)
	Measured(Measurement)
	Disconnected(Disconnect)
}

// Join describes a successful join: the session, whether it was resumed, and how long its handshake, login and search for a backend took.
type Join struct {
	entrance.SessionInfo
	Resumed   bool          // whether the client continues an earlier session
	Handshake time.Duration // from accepting the connection until the client had sent its request
	Login     time.Duration // for verifying the token
	Backend   time.Duration // for finding the room's backend
}

// Measurement has a session's description, its traffic since the previous measurement, and whether its round trip has changed much.
type Measurement struct {
	entrance.SessionInfo
	Traffic    pipe.Stats
	RTTChanged bool // whether the round trip differs much from the last one that was reported as changed, or from the join's
}

// minRTTChange is the smallest change of a round trip that sets Measurement.RTTChanged, so the jitter of fast connections does not. The
// change must also be at least half of the lower round trip.
const minRTTChange = 20 * time.Millisecond

// measured has the traffic totals that have already been passed to the recorder. The sweep and the reader share it.
type measured struct {
	mu    sync.Mutex
	stats pipe.Stats // guarded by mu; its RTT is the last one that counted as changed
}

// measure passes the connection's round trip and its traffic since the last call to the recorder, and returns the totals. It does nothing
// without Config.MeasureTraffic, and for a closed socket only returns the last totals.
func (c *client) measure() pipe.Stats {
	if !c.srv.cfg.MeasureTraffic {
		return pipe.Stats{}
	}

	c.measured.mu.Lock()
	defer c.measured.mu.Unlock()
	now := c.pc.Stats()
	last := &c.measured.stats
	if now == (pipe.Stats{}) { // a closed socket has no statistics
		return *last
	}

	now.RTT = c.live.roundTripOr(now.RTT)
	m := Measurement{SessionInfo: c.infoWithRTT(now.RTT), Traffic: pipe.Stats{
		RTT: now.RTT, BytesIn: advance(&last.BytesIn, now.BytesIn), BytesOut: advance(&last.BytesOut, now.BytesOut),
		PacketsOut: advance(&last.PacketsOut, now.PacketsOut), PacketsLost: advance(&last.PacketsLost, now.PacketsLost),
	}}
	m.RTTChanged = (now.RTT - last.RTT).Abs() >= max(minRTTChange, min(now.RTT, last.RTT)/2)
	if m.RTTChanged {
		last.RTT = now.RTT
	}

	c.srv.deps.Recorder.Measured(m)
	return now
}

// advance raises the counter *last to the newer count now, and returns the increase. It never lowers *last, although QUIC lowers its count
// of lost packets if a packet was only late.
func advance(last *uint64, now uint64) uint64 {
	added := max(now, *last) - *last
	*last += added
	return added
}

// identity has the parts of SessionInfo that the handshake sets: the session's ID and join time, its room, user and name, and the start of
// an SDK client's ID. It is read-only once Router.Join has been called.
type identity struct {
	sessionID        uint64 // random; 0 until the client has passed its app's limits
	joinedAt         int64  // when it passed them, in Unix nanoseconds
	room, user, name string // each is empty until the client has named it
	clientTag        uint32 // the start of an SDK client's ID; 0 for other clients
}

func (c *client) Info() entrance.SessionInfo { return c.infoWithRTT(c.live.roundTripOr(c.pc.RTT())) }

func (c *client) infoWithRTT(rtt time.Duration) entrance.SessionInfo {
	return entrance.SessionInfo{
		ID: c.sessionID, ClientTag: c.clientTag, App: c.app, Room: c.room, User: c.user, Name: c.name,
		Transport: c.transportName, JoinedAt: time.Unix(0, c.joinedAt), RTT: rtt,
	}
}

// Fault names the party that caused a disconnect.
type Fault string

// These are the parties that can be at fault for a disconnect. docs/operations/troubleshooting.md explains each.
const (
	FaultNone     Fault = "none"
	FaultClient   Fault = "client"
	FaultNetwork  Fault = "network"
	FaultBackend  Fault = "backend"
	FaultNode     Fault = "node"
	FaultOperator Fault = "operator"
)

// faultOf returns the party at fault when the node itself closes a connection with code: the node for its own errors, restarts and limits,
// the backend for a missing room or backend or an undelivered message, the operator for a ban, disconnect or closed room, and otherwise
// the client.
func faultOf(code wire.Code) Fault {
	switch code {
	case wire.CodeGoingAway, wire.CodeInternal, wire.CodeRestart, wire.CodeTryLater:
		return FaultNode
	case wire.CodeRoomNotFound, wire.CodeNoBackend, wire.CodeUndelivered:
		return FaultBackend
	case wire.CodeBanned, wire.CodeDisconnected, wire.CodeRoomClosed:
		return FaultOperator
	}
	return FaultClient
}

// Cause explains why a connection ended, with a close code, a reason, the party at fault, and advice for the app's developer.
type Cause struct {
	Code   wire.Code
	Reason string
	Fault  Fault
	Advice string // the next step for the app's developer, if any
}

// Disconnect describes a session that ended, or a rejected join: who the client was, the cause and the time, whether it may resume, and its
// share of lost packets.
type Disconnect struct {
	entrance.SessionInfo
	Cause
	Time     time.Time
	Rejected bool
	Addr     netip.Addr

	ByBackend bool    // whether the backend chose Reason, which may therefore be game data
	MayResume bool    // whether an SDK client is expected to continue its session on a new connection
	Loss      float64 // the share of lost packets; 0 without Config.MeasureTraffic
}

const (
	adviceNetwork = "Check the client's network, and whether the client crashed. SDK clients reconnect automatically."
	adviceBackend = "Check the backend's log."
)

// leftAsAsked reports whether the connection ended because the client followed a GoAway. After a GoAway, that includes the client's own
// close, a connection dropped without a close frame, and the owner node's kick with CodeGoingAway when the new connection replaces it.
func (c *client) leftAsAsked() bool {
	label := c.closeReasonLabel()
	replaced := label == wire.CodeGoingAway.String() && c.closed.Load().kicked
	return c.sentGoAway.Load() && (label == labelGone || label == labelClient || replaced)
}

// cause returns the close code, reason, party at fault and advice that explain why the connection ended.
func (c *client) cause() Cause {
	if c.leftAsAsked() {
		return Cause{wire.CodeGoingAway, "The client left a draining node", FaultNone, ""}
	}

	switch c.closeReasonLabel() {
	case labelSlow:
		return Cause{wire.CodeSlow, wire.CodeSlow.Reason(), FaultClient, wire.CodeSlow.Advice()}
	case labelMemory:
		return Cause{wire.CodeAbnormal, "The node's memory budget is exhausted", FaultNode, "Give the node more memory, or add nodes."}
	case labelGone:
		return Cause{wire.CodeAbnormal, "Connection lost without a close code", FaultNetwork, adviceNetwork}
	}

	closed := c.closed.Load()
	code := closed.code
	reason := strings.Clone(wire.ClipReason(closed.reason))
	switch {
	case closed.label == labelClient:
		return Cause{code, "The client left", FaultNone, ""}
	case closed.label == labelClaims:
		return Cause{code, reason, FaultNone, ""}
	case closed.label == labelIdle:
		return Cause{code, reason, FaultNetwork, adviceNetwork}
	case closed.kicked && code != wire.CodeTooBig: // an owner node also kicks the sender of an oversized message
		return Cause{code, reason, FaultBackend, adviceBackend}
	}
	return Cause{code, reason, faultOf(code), code.Advice()}
}

// recordDisconnect reports the end of a session, or a rejected join, to the recorder, with its cause and, for a session, its last traffic.
// It skips connections that never asked to join, such as port scans and latency probes.
func (c *client) recordDisconnect() {
	rejected := c.session == nil
	label := c.closeReasonLabel()
	neverAsked := rejected && (label == "silent" || label == "bad_request" || label == labelClient)
	if neverAsked {
		return
	}

	d := Disconnect{SessionInfo: c.Info(), Cause: c.cause(), Time: time.Now(), Rejected: rejected, Addr: c.addr}
	closed := c.closed.Load()
	d.ByBackend = closed != nil && closed.kicked && !c.leftAsAsked()
	if !rejected {
		total := c.measure()
		d.MayResume = c.clientTag != 0 && c.mayResume()
		d.Loss = float64(total.PacketsLost) / float64(max(total.PacketsOut, 1))
	}
	c.srv.deps.Recorder.Disconnected(d)
}
