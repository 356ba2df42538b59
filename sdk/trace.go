package sdk

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// A roomTrace tells the node which handler of a room runs, so that the node can find a room that crashes its backends. The node
// turns it on for a while after a crash. sdk/js/backend/trace.js is its twin.
type roomTrace struct {
	room       *Room // nil until the frame that loads the room has arrived
	epoch      wire.Epoch
	on         atomic.Bool
	hasSkipped atomic.Bool
	failed     atomic.Bool   // reportFailure has sent its frame
	answer     chan struct{} // signaled when the node lets a handler start
	told       *attachment   // the tunnel that knows of a call which has not ended; owned by the room's worker

	mu           sync.Mutex
	until        time.Time
	asks         bool
	skipped      []skippedMessage
	failedAlarm  int64 // the time of an alarm that has crashed backends, or 0
	alarmCrashes uint8
}

type skippedMessage struct {
	client clientKey
	seq    uint64
}

// Traced implements tunnel.TraceReceiver.
func (att *attachment) Traced(f tunnel.Trace) {
	if r := att.b.findRoom(f.Room, f.Epoch); r != nil {
		r.trace.receive(f)
	} else if f.Kind != wire.TraceGo && f.Kind != wire.TraceGoOn {
		t := att.takeTrace(f.Room, f.Epoch)
		t.receive(f)
		att.traces[f.Room] = t
	}
}

// takeTrace returns the trace that the node has sent ahead of a room, or a new one.
func (att *attachment) takeTrace(id wire.RoomID, epoch wire.Epoch) *roomTrace {
	t := att.traces[id]
	delete(att.traces, id)
	if t == nil || t.epoch != epoch {
		t = &roomTrace{epoch: epoch, answer: make(chan struct{}, 1)}
	}
	return t
}

func (t *roomTrace) receive(f tunnel.Trace) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch f.Kind {
	case wire.TraceOn, wire.TraceOnAsking:
		t.until, t.asks = time.Now().Add(time.Duration(f.Index)*time.Millisecond), f.Kind == wire.TraceOnAsking
		t.on.Store(true)
	case wire.TraceGo, wire.TraceGoOn:
		t.asks = f.Kind == wire.TraceGo
		chans.Wake(t.answer)
	case wire.TraceAlarmFailed:
		t.failedAlarm, t.alarmCrashes = int64(f.Index), uint8(min(f.Code, maxAlarmRetries+1))
	case wire.TraceSkip:
		if m := (skippedMessage{clientKey{f.User, f.Client}, f.Index}); !slices.Contains(t.skipped, m) {
			t.skipped = append(t.skipped, m)
			t.hasSkipped.Store(true)
		}
	}
}

// begin announces a handler that is about to start. It may wait for the node, so the caller must check afterwards that the room
// is still its own.
func (t *roomTrace) begin(handler wire.Handler, from clientKey, index uint64) {
	if !t.on.Load() && handler != wire.HandlerAlarm {
		return
	}
	t.end()
	r := t.room
	r.mu.Lock()
	att := r.uplinkAtt
	r.mu.Unlock()
	if !att.tun.SupportsTraces() {
		return
	}
	t.told = att
	f := tunnel.Trace{Room: r.id, Epoch: r.epoch, Code: uint16(handler), Index: index, Client: from.id, User: from.user}
	t.awaitTurn(f)
	f.Kind = wire.TraceStart
	att.tun.SendTrace(f)
	att.tun.FlushNow()
}

func (t *roomTrace) awaitTurn(f tunnel.Trace) {
	t.mu.Lock()
	asks := t.asks
	t.mu.Unlock()
	r, tun := t.room, t.told.tun
	if !asks || r.ctx.Err() != nil {
		return
	}
	hadLease := r.b.lease.Held()
	f.Kind = wire.TraceAsk
	tun.SendTrace(f)
	tun.Flush()
	select {
	case <-t.answer:
	case <-tun.Done():
	case <-r.ctx.Done():
	}
	if hadLease {
		r.b.lease.Wait(r.ctx.Done())
	}
}

// end tells the node that the announced call has ended, or has not been made. It does nothing without such a call.
func (t *roomTrace) end() {
	if t.told != nil {
		t.told.tun.SendTrace(tunnel.Trace{Kind: wire.TraceEnd, Room: t.room.id, Epoch: t.epoch})
		t.told.scheduleFlush()
		t.told = nil
	}
}

// reportFailure tells the node which handler's failure is about to end the room. Later failures follow from the first one.
func (t *roomTrace) reportFailure(handler wire.Handler) {
	r := t.room
	r.mu.Lock()
	att := r.uplinkAtt
	r.mu.Unlock()
	if att.tun.SupportsTraces() && !t.failed.Swap(true) {
		att.tun.SendTrace(tunnel.Trace{Kind: wire.TraceFailed, Room: r.id, Epoch: r.epoch, Code: uint16(handler)})
	}
}

// expire ends a trace whose time has passed. Call it only when the room is idle, because a crash may wait behind a long backlog.
func (t *roomTrace) expire() {
	if !t.on.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Now().After(t.until) {
		t.asks = false
		t.on.Store(false)
	}
}

// skips reports whether a message has crashed backends, and must not reach the handler.
func (t *roomTrace) skips(from clientKey, seq uint64) bool {
	if !t.hasSkipped.Load() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Contains(t.skipped, skippedMessage{from, seq})
}

// crashesOf returns how many backends the alarm with the given time has crashed.
func (t *roomTrace) crashesOf(alarm int64) uint8 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if alarm != t.failedAlarm {
		return 0
	}
	return t.alarmCrashes
}
