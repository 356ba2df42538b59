package sdk

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file says what a room does for each event, and calls the handlers that concern no session. It all runs on the room's worker.

// dispatch passes an event to handleEvent. While the room searches for the change that makes Handlers.Save fail, it runs an event that
// the search watches between two checkpoints.
func (r *Room) dispatch(e *event, payload []byte) {
	if r.unsavable != nil && r.unsavable.watches(e) {
		r.unsavable.watch(e, func() { r.handleEvent(e, payload) })
	} else {
		r.handleEvent(e, payload)
	}
}

// handleEvent passes an event to the part that handles it. evSave needs no case, because each batch ends with a call of Commits.Advance.
func (r *Room) handleEvent(e *event, payload []byte) {
	switch e.kind {
	case evNew:
		r.initialize(e, payload)
	case evLoad:
		r.initialize(e, nil)
	case evOpen:
		e.session.handleOpen(e)
	case evData, evUnreliable:
		if r.b.messagesStopped.Load() {
			e.session.withhold(e, payload)
		} else {
			e.session.handleMessage(e, payload)
		}
	case evClose:
		e.session.handleClose(e)
	case evExpireSession:
		// If binds has changed, the client has resumed the session since the wait began, so the session stays.
		e.session.remove(func() bool { return e.session.binds != e.seq })
	case evRepeat:
		e.session.resend(e)
	case evRequest:
		e.request.run()
	case evPost:
		r.postReceiver.handleNext(e.request)
	case evPosts:
		r.postSender.update()
	case evUnused:
		r.releaseIfUnused()
	case evAlarm:
		r.alarm.update()
	case evDo:
		e.done <- r.handleDo(e.do)
	case evRejoined:
		r.handleRejoined()
	case evMove:
		r.handleMove(e.att)
	case evTask, evTick:
		e.do()
	case evRelease:
		r.handleRelease(e.att)
	case evCommit:
		e.request.commitDetached(e.done)
	case evGone:
		r.handleGone(e.initialized)
	}
}

func (r *Room) handleDo(f func()) error {
	r.worker.sendAcks() // the caller may close the tunnel as soon as Do returns
	active := r.worker.beginTask()
	if !active {
		return ErrGone
	}
	r.commits.Changed(commit.Do)
	err := r.failures.call(wire.HandlerDo, nil, func() error { f(); return nil })
	if errors.Is(err, errPanic) {
		r.releaseAfterPanic(wire.HandlerDo)
		return ErrGone
	}
	return err
}

// startTicks starts the timer that queues each tick of a call of Room.Every for the room's worker, and stops it when the loop ends.
func (r *Room) startTicks(t *ticker, f func(elapsed time.Duration)) {
	r.mu.Lock() // the first tick must find t.timer
	defer r.mu.Unlock()
	tick := event{kind: evTick, do: func() { r.tick(t, f) }}
	t.timer = time.AfterFunc(t.interval, func() { r.worker.post(tick) })
	context.AfterFunc(t.ctx, func() { t.timer.Stop() })
}

// stepTick runs one tick of a game loop on the room's worker, with exactly the interval as the elapsed time, and waits for it. A test or a
// rehearsal calls it in place of the timer.
func (r *Room) stepTick(t *ticker, f func(elapsed time.Duration)) {
	done := make(chan struct{})
	queued := r.worker.post(event{kind: evTask, do: func() {
		defer close(done)
		active := r.worker.beginTask()
		if active && t.ctx.Err() == nil {
			r.callTimer(wire.HandlerEvery, func() { f(t.interval) })
		}
	}})
	if queued {
		<-done
	}
}

// tick runs the function of a call of Room.Every with the elapsed time, records how late and how long the tick was, and sets the timer for
// the next one. It does nothing once the loop is stopped or the room is leaving.
func (r *Room) tick(t *ticker, f func(elapsed time.Duration)) {
	active := r.worker.beginTask()
	if !active || t.ctx.Err() != nil {
		return
	}
	elapsed, late := t.begin(lease.Now())
	r.commits.Ticked(late)
	r.callTimer(wire.HandlerEvery, func() { r.inTick(func() { f(elapsed) }) })
	r.activity.ticked(t.meter, t.last, lease.Now())
	if t.ctx.Err() == nil {
		t.timer.Reset(t.planNext(lease.Now()))
	}
}

func (r *Room) handleRejoined() {
	due := r.rejoins.finish()
	if due {
		r.callTimer(wire.HandlerRejoined, func() { r.handlers().Rejoined(r) })
	}
}

// callTimer runs a handler that the SDK's own timers start, such as a tick. After a panic, it blocks until the room is minRoomAge old and
// then releases it. It waits because the failure would repeat in the reloaded room without any client's doing.
func (r *Room) callTimer(handler wire.Handler, f func()) {
	err := r.failures.call(handler, nil, func() error { f(); return nil })
	if errors.Is(err, errPanic) {
		r.beginRelease()
		chans.Sleep(r.life.ctx, minRoomAge-r.life.age())
		r.releaseAfterPanic(handler)
	}
}

// callError passes a failure to Handlers.Error, which must be set, and returns that handler's decision.
func (r *Room) callError(f Failure) Recovery { return r.handlers().Error(r, f) }

// callSave runs Handlers.Save, and returns the room's content. With a store, it also checks the content, records a failure, and reports to
// the node a panic or a failure while the room loads. Without a store it only returns the error, and the room goes on even after a panic.
func (r *Room) callSave() (content []byte, err error) {
	r.trace.begin(wire.HandlerSave, clientKey{}, 0)
	err = r.failures.callWithoutRecovery(wire.HandlerSave, func() (err error) {
		content, err = r.handlers().Save(r)
		return err
	})
	if r.stored == nil {
		return content, err
	}

	if errors.Is(err, errPanic) {
		r.reportUnsavable()
	} else if err == nil {
		if err = r.unsavable.checkContent(content); err != nil {
			r.logFailure(wire.HandlerSave)
		}
	}
	if err != nil {
		r.unsavable.saveFailed()
	}
	if err != nil && r.inPhase(phaseLoading) { // a new room is refused if its first commit fails
		r.trace.reportFailure(wire.HandlerSave)
		return nil, fmt.Errorf("the handler Save has failed: %w", err)
	}
	return content, err
}

// reportUnsavable tells the node that Handlers.Save is the cause of the room's end. It keeps the failure, so that the reloaded room can
// search for the change that makes Save fail. It is called when the room has been abandoned because it cannot be saved.
func (r *Room) reportUnsavable() {
	r.trace.reportFailure(wire.HandlerSave)
	r.unsavable.gaveUp()
}
