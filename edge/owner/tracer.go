package owner

import (
	"fmt"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/crashes"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file is the owner node's part in finding a room that crashes its backends. Package crashes has the rules.

// maxRenewalGap exceeds the time between two frames of a backend that runs.
const maxRenewalGap = 600 * time.Millisecond

// A tracer runs the crashes.Trace of one tunnel. It is safe for concurrent use, also under a room's lock.
type tracer struct {
	tunnel *Tunnel
	sender tunnel.TraceSender // nil if the backend lacks wire.FeatureTrace

	mu      sync.Mutex
	trace   crashes.Trace
	timer   *time.Timer // calls grant
	heardAt time.Time   // the backend's last heartbeat or Trace frame
}

func (x *tracer) init(t *Tunnel) {
	x.tunnel = t
	if t.Conn.Features()&wire.FeatureTrace != 0 {
		x.sender, _ = t.Conn.(tunnel.TraceSender)
	}
}

// isOn reports whether the tunnel's crash is judged by its trace. Otherwise the rules of edge/room/crashes.go apply.
func (x *tracer) isOn() bool {
	return x.sender != nil && x.tunnel.env.Table.Level() >= placement.CrashesLevel
}

func (x *tracer) lookup(id wire.RoomID, now time.Time) (crashes.Record, crashes.Plan) {
	return x.tunnel.owner.rooms.Crashes.Lookup(x.tunnel.backend.App, id, now)
}

// refuseOrTrace must precede each frame that can load a room. s is the session that the frame opens, or nil. It returns a reason if
// the frame must not be sent, and otherwise starts the room's trace if it needs one.
func (x *tracer) refuseOrTrace(id wire.RoomID, epoch wire.Epoch, s *tunnel.Session) (refusal string) {
	now := time.Now()
	record, plan := x.lookup(id, now)
	if record.IsGuilty() && record.Refuses(callOf(s), x.tunnel.Backend, x.tunnel.Version) {
		return fmt.Sprintf("The room's handler %q has crashed its backends; try again later", record.Guilty[0].Handler)
	}
	if plan.For == 0 || !x.isOn() {
		return ""
	}
	x.startTrace(record, epoch, plan, now)
	if s != nil && record.IsGuilty() {
		for _, seq := range record.Dropped(room.SenderOf(s)) {
			x.sender.SendTrace(tunnel.Trace{Kind: wire.TraceSkip, Room: id, Epoch: epoch, Index: seq, Client: s.Client, User: s.User})
		}
	}
	return ""
}

func (x *tracer) startTrace(record crashes.Record, epoch wire.Epoch, plan crashes.Plan, now time.Time) {
	id := record.Room
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.trace.Has(id, epoch) {
		return
	}
	x.trace.Add(record, epoch, plan, now)
	on := tunnel.Trace{Kind: wire.TraceOn, Room: id, Epoch: epoch, Index: uint64(plan.For.Milliseconds())}
	if plan.Asks {
		on.Kind = wire.TraceOnAsking
	}
	x.sender.SendTrace(on)
	if at := record.FailedAlarm(); at != 0 {
		x.sender.SendTrace(tunnel.Trace{Kind: wire.TraceAlarmFailed, Room: id, Epoch: epoch, Index: at, Code: uint16(record.AlarmCrashes)})
	}
}

// callIn returns the call that a backend's frame announces.
func (x *tracer) callIn(f tunnel.Trace) crashes.Call {
	c := crashes.Call{Handler: max(wire.Handler(f.Code), 1)} // the zero Call would mean no call
	switch {
	case c.Handler == wire.HandlerJoin:
		return joinCall(f.Room, f.User)
	case c.Handler == wire.HandlerAlarm:
		c.Index = f.Index
	case c.Handler == wire.HandlerMessage && f.Index != 0:
		c.Index, c.Source = f.Index, room.SenderOf(&tunnel.Session{Room: f.Room, Client: f.Client, User: f.User})
	case c.Handler == wire.HandlerRequest:
		if m := x.tunnel.channels.Get(uint32(f.Index)); m != nil && m.info.Kind.IsRequest() && m.info.Kind != tunnel.Wake {
			return callOf(m.info)
		}
	}
	return c
}

// Traced implements tunnel.TraceReceiver.
func (t *Tunnel) Traced(f tunnel.Trace) {
	switch {
	case t.tracer.sender == nil:
	case f.Kind == wire.TraceFailed:
		t.failures.propose(f)
	default:
		t.tracer.receive(f)
	}
}

func (x *tracer) receive(f tunnel.Trace) {
	t, now := x.tunnel, time.Now()
	record, _ := x.lookup(f.Room, now)
	isAssigned := t.row(f.Room).Backend == t.Backend // this limits the rooms that a backend can add to its trace
	x.mu.Lock()
	x.heardAt = now
	isAssigned = isAssigned || x.trace.Has(f.Room, f.Epoch) // the release handler runs after the room's row is removed
	switch {
	case f.Kind == wire.TraceEnd:
		x.trace.End(f.Room, now)
	case f.Kind == wire.TraceStart && isAssigned:
		x.trace.Start(record, f.Epoch, x.callIn(f), now)
	case f.Kind == wire.TraceAsk && isAssigned:
		x.trace.Ask(record, f.Epoch, x.callIn(f), now, t.Conn.RTT())
	case f.Kind == wire.TraceAsk:
		x.sender.SendTrace(tunnel.Trace{Kind: wire.TraceGoOn, Room: f.Room, Epoch: f.Epoch})
	}
	x.mu.Unlock()
	if x.grant() || f.Kind == wire.TraceAsk {
		t.Conn.Flush()
	}
}

// grant queues the answers to the calls whose turn has come, and reports whether there were any.
func (x *tracer) grant() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	grants, next := x.trace.Grant(time.Now())
	for _, g := range grants {
		answer := tunnel.Trace{Kind: wire.TraceGoOn, Room: g.Room, Epoch: g.Epoch}
		if g.AsksAgain {
			answer.Kind = wire.TraceGo
		}
		x.sender.SendTrace(answer)
	}
	x.setTimer(next)
	return len(grants) > 0
}

// setTimer makes grant run at the given time, or not at all if that is zero. The caller holds x.mu.
func (x *tracer) setTimer(at time.Time) {
	if x.timer != nil {
		x.timer.Stop()
		x.timer = nil
	}
	if at.IsZero() {
		return
	}
	x.timer = time.AfterFunc(time.Until(at), func() {
		if x.grant() {
			x.tunnel.Conn.Flush()
		}
	})
}

// heard records a heartbeat.
func (x *tracer) heard() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.heardAt = time.Now()
}

// sweep tells all nodes of the suspects that have turned out to be harmless.
func (x *tracer) sweep() {
	x.mu.Lock()
	acquitted := x.trace.Sweep(time.Now())
	x.mu.Unlock()
	if len(acquitted) > 0 {
		x.tunnel.owner.publish(crashes.Report{Header: crashes.Header{App: x.tunnel.backend.App}, Records: acquitted})
	}
}

// report tells all nodes how the tunnel has ended.
func (x *tracer) report(orderly bool) {
	t := x.tunnel
	header := crashes.Header{App: t.backend.App, Backend: t.Backend, Gen: t.Gen, Version: crashes.VersionHash(t.Version), Orderly: orderly}
	report := crashes.Report{Header: header}
	end := crashes.End{At: time.Now(), Version: t.Version, Newest: t.Backend}
	for _, c := range t.env.Table.Candidates(t.backend.App, nil) {
		end.Newest = max(end.Newest, c.ID)
	}
	end.Untraced = !orderly && x.hasUntracedWork()
	x.mu.Lock()
	if end.At.Sub(x.heardAt) > maxRenewalGap {
		end.At = x.heardAt
	}
	if !orderly {
		report.Records = x.trace.Crash(end)
	}
	x.mu.Unlock()
	t.owner.publish(report)
}

// hasUntracedWork reports whether a room that does not report its calls has a message or a request in flight.
func (x *tracer) hasUntracedWork() bool {
	for _, h := range x.tunnel.backend.allHosts() {
		x.mu.Lock()
		isTraced := x.trace.Has(h.room.ID, h.epoch)
		x.mu.Unlock()
		if !isTraced && h.hasWorkInFlight() {
			return true
		}
	}
	return false
}

func (x *tracer) stop() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.setTimer(time.Time{})
}
