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
	tunnel  *Tunnel
	sender  tunnel.Tunnel // nil if the backend lacks wire.FeatureTrace
	upSince time.Time     // when the backend attached, or zero if it has brought rooms from an earlier tunnel

	mu      sync.Mutex
	trace   crashes.Trace
	heardAt time.Time // the backend's last heartbeat or Trace frame
}

func (x *tracer) init(t *Tunnel, hasRooms bool) {
	x.tunnel = t
	if t.Conn.Features()&wire.FeatureTrace != 0 {
		x.sender = t.Conn
	}
	if !hasRooms {
		x.upSince = time.Now()
	}
}

// isOn reports whether the tunnel's crash is judged by its trace. Otherwise the rules of edge/room/crashes.go apply.
func (x *tracer) isOn() bool {
	return x.sender != nil && x.tunnel.env.Table.Level() >= placement.CrashesLevel
}

func (x *tracer) lookup(id wire.RoomID) crashes.Case {
	return x.tunnel.owner.rooms.Crashes.Lookup(x.tunnel.backend.App, id, time.Now())
}

// A clearance says what may be sent to a room's backend. Its zero value allows everything.
type clearance struct {
	refusal      string    // if set, the reason for which nothing may be sent
	tryAt        time.Time // if set, the frame must wait until then
	onlyMessages bool      // the session may open at once, and only its messages wait for tryAt
}

func (c clearance) allowsFrame() bool { return c.refusal == "" && (c.tryAt.IsZero() || c.onlyMessages) }

// admit must precede each frame that can load a room. s is the session that the frame opens, or nil. If the frame may be sent, admit
// starts the room's trace if it needs one.
func (x *tracer) admit(id wire.RoomID, epoch wire.Epoch, s *tunnel.Session) (result clearance) {
	c := x.lookup(id)
	if c.TraceFor == 0 {
		return result
	}
	t := x.tunnel
	now := time.Now()
	call := callOf(s)
	if c.Refuses(call, t.Backend, t.Version, now) {
		result.refusal = fmt.Sprintf("The room's handler %q has crashed its backends; try again later", c.Fatal[0].Handler)
		return result
	}
	if !x.isOn() {
		return result
	}
	isSender := s != nil && c.PostponesMessages(room.SenderOf(s))
	tryAt := c.TryAt(x.upSince)
	if (c.Postpones(call) || isSender) && now.Before(tryAt) && !t.env.Config.NameCrashesOnly {
		result.tryAt = tryAt
		result.onlyMessages = !c.Postpones(call)
	}
	if !result.allowsFrame() {
		x.addWaiting(id)
		return result
	}
	x.startTrace(c, epoch, isSender || c.HasSuspect() && call == c.Suspect)
	if s != nil && c.HasFatalCall() {
		for _, seq := range c.Dropped(room.SenderOf(s)) {
			x.sender.SendTrace(tunnel.Trace{Kind: wire.TraceSkip, Room: id, Epoch: epoch, Index: seq, Client: s.Client, User: s.User})
		}
	}
	return result
}

func (x *tracer) addWaiting(id wire.RoomID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.trace.AddWaiting(id)
}

// startTrace traces a room once in an epoch, and again for the try of its suspect.
func (x *tracer) startTrace(c crashes.Case, epoch wire.Epoch, isTry bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.trace.Has(c.Room, epoch) && !isTry {
		return
	}
	x.trace.Add(c.Record, epoch, time.Now())
	on := tunnel.Trace{Kind: wire.TraceOn, Room: c.Room, Epoch: epoch, Index: uint64(c.TraceFor.Milliseconds())}
	if c.HasBlocked() && !x.tunnel.env.Config.NameCrashesOnly {
		on.Code = wire.TraceHasBlocked
	}
	x.sender.SendTrace(on)
	if at := c.FailedAlarm(); at != 0 {
		x.sender.SendTrace(tunnel.Trace{Kind: wire.TraceAlarmFailed, Room: c.Room, Epoch: epoch, Index: at, Code: uint16(c.AlarmCrashes)})
	}
}

// announcePostponement tells the backend why a room's suspect does not arrive.
func (x *tracer) announcePostponement(id wire.RoomID, epoch wire.Epoch, tryAt time.Time) {
	handler := x.lookup(id).Suspect.Handler
	wait := max(time.Until(tryAt), 0)
	x.sender.SendTrace(tunnel.Trace{Kind: wire.TracePostponed, Room: id, Epoch: epoch, Code: uint16(handler), Index: uint64(wait.Milliseconds())})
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
		c.Index = f.Index
		c.Source = room.SenderOf(&tunnel.Session{Room: f.Room, Client: f.Client, User: f.User})
	case c.Handler == wire.HandlerRequest:
		if s := x.tunnel.channels.Get(uint32(f.Index)); s != nil && s.info.Kind.IsRequest() && s.info.Kind != tunnel.Wake {
			return callOf(s.info)
		}
	}
	return c
}

// Traced handles a Trace frame.
func (t *Tunnel) Traced(f tunnel.Trace) {
	x := &t.tracer
	if x.sender == nil {
		return
	}
	switch f.Kind {
	case wire.TraceFailed:
		t.handlerFailed(failure{f.Room, f.Epoch, wire.Handler(f.Code)})
	case wire.TraceStart:
		x.started(f)
	case wire.TraceEnd:
		x.ended(f.Room)
	case wire.TraceAsk: // an older node has made the room ask, before the backend came here
		x.sender.SendTrace(tunnel.Trace{Kind: wire.TraceGoOn, Room: f.Room, Epoch: f.Epoch})
		t.Conn.Flush()
	}
}

func (x *tracer) started(f tunnel.Trace) {
	call := x.callIn(f)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.heardAt = time.Now()
	x.trace.Start(f.Room, call, x.heardAt)
}

// ended tells all nodes if the call was a suspect.
func (x *tracer) ended(id wire.RoomID) {
	x.mu.Lock()
	x.heardAt = time.Now()
	call, maybeSuspect := x.trace.End(id, x.heardAt)
	x.mu.Unlock()
	if !maybeSuspect {
		return
	}
	record := x.lookup(id).Record
	isCleared := record.CallEnded(call)
	if isCleared {
		x.tunnel.owner.publish(crashes.Report{Header: crashes.Header{App: x.tunnel.backend.App}, Records: []crashes.Record{record}})
	}
}

// heard records a heartbeat.
func (x *tracer) heard() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.heardAt = time.Now()
}

func (x *tracer) sweep() {
	t := x.tunnel
	x.mu.Lock()
	defer x.mu.Unlock()
	x.trace.Sweep(func(id wire.RoomID) bool { return t.row(id).Backend != t.Backend })
}

// report tells all nodes how the tunnel has ended.
func (x *tracer) report(orderly bool) {
	t := x.tunnel
	header := crashes.Header{App: t.backend.App, Backend: t.Backend, Gen: t.Gen, Version: crashes.VersionHash(t.Version), Orderly: orderly}
	report := crashes.Report{Header: header}
	if !orderly {
		report.Records = x.judgeCrash()
	}
	t.owner.publish(report)
}

func (x *tracer) judgeCrash() []crashes.Record {
	t := x.tunnel
	end := crashes.End{At: time.Now(), UpSince: x.upSince, Newest: t.Backend, OnlySuspects: t.env.Config.NameCrashesOnly}
	for _, c := range t.env.Table.Candidates(t.backend.App, nil) {
		end.Newest = max(end.Newest, c.ID)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if end.At.Sub(x.heardAt) > maxRenewalGap {
		end.At = x.heardAt
		end.Blocked = true
	}
	return x.trace.Crash(end, x.lookup)
}
