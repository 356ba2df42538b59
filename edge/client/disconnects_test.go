package client

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// awaitDisconnect waits until all connections have ended, and returns the only recorded disconnect.
func (w *fixture) awaitDisconnect() Disconnect {
	w.T.Helper()
	testenv.WaitFor(w.T, "all connections have ended", func() bool { return w.Metric("client_sockets") == 0 })
	w.recorder.mu.Lock()
	defer w.recorder.mu.Unlock()
	list := w.recorder.disconnects
	if len(list) != 1 {
		w.T.Fatalf("recorded %+v, want one disconnect", list)
	}
	return list[0]
}

func TestDisconnectNamesThePartyAtFault(t *testing.T) {
	for name, test := range map[string]struct {
		end   func(*wsConn, entrance.Out)
		code  wire.Code
		fault Fault
	}{
		"tab closed":      {func(c *wsConn, _ entrance.Out) { c.send(0x88, "\x03\xe9") }, 1001, FaultNone},
		"connection lost": {func(*wsConn, entrance.Out) {}, 1006, FaultNetwork},
		"drained":         {func(_ *wsConn, o entrance.Out) { o.(*client).sentGoAway.Store(true) }, 1001, FaultNone},
		"moved as asked":  {func(_ *wsConn, o entrance.Out) { o.(*client).sentGoAway.Store(true); o.Kick(1001, "") }, 1001, FaultNone},
		"invalid text":    {func(c *wsConn, _ entrance.Out) { c.send(0x81, "\xff") }, 1007, FaultClient},
		"node error":      {func(_ *wsConn, o entrance.Out) { o.Close(1011, "") }, 1011, FaultNode},
		"backend error":   {func(_ *wsConn, o entrance.Out) { o.Kick(1011, strings.Repeat("x", 1000)) }, 1011, FaultBackend},
		"no backend":      {func(_ *wsConn, o entrance.Out) { o.Close(4001, "") }, 4001, FaultBackend},
		"ban":             {func(_ *wsConn, o entrance.Out) { o.Close(4403, "") }, 4403, FaultOperator},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			c, session := w.joinD()
			test.end(c, session.Out)
			_ = c.Close()
			got := w.awaitDisconnect()
			if got.Code != test.code || got.Fault != test.fault || got.Reason == "" || len(got.Reason) > wire.MaxReason {
				t.Errorf("cause is %+v, want code %d, fault %s and a short reason", got.Cause, test.code, test.fault)
			}
			if got.App != testApp || got.Room != "abc" || got.User != "alice" || got.Rejected {
				t.Errorf("recorded %+v, want the session of alice in room abc", got)
			}
		})
	}
}

func TestRejectedJoinHidesTheUserOfAnotherApp(t *testing.T) {
	w := newFixture(t, withLongLinger)
	_ = w.dial("/ws").Close() // a latency probe, which must not be recorded
	c := w.DialRaw(w.TCP)
	w.connectStream(c, "other.bob.x")()
	_ = c.Close()
	if got := w.awaitDisconnect(); !got.Rejected || got.App != testApp || got.Room != "abc" || got.User != "" {
		t.Errorf("recorded %+v, want a rejected join to room abc without a user", got)
	}
}

type adjustableRTTConn struct {
	net.Conn
	rtt atomic.Int64
}

func (c *adjustableRTTConn) Stats() pipe.Stats { return pipe.Stats{RTT: time.Duration(c.rtt.Load())} }

func TestInfoHasTheCurrentRoundTripTime(t *testing.T) {
	w := newFixture(t)
	near, far := net.Pipe()
	defer far.Close()
	conn := &adjustableRTTConn{Conn: near}
	go w.srv.ServeStream(t.Context(), conn, StreamInfo{Transport: "quic"})
	w.connectStream(far, goodToken)
	session := w.awaitSession()
	conn.rtt.Store(int64(time.Second))
	if got := session.Out.Info().RTT; got != time.Second {
		t.Errorf("RTT is %v, want 1s", got)
	}
}
