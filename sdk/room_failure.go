package sdk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/wire"
)

// minRoomAge limits how often a room whose ticks fail is reloaded.
const minRoomAge = time.Second

// Failure describes a handler that has failed, for Handlers.Error.
type Failure struct {
	// Handler is the name of a field of [Handlers], such as "Message", or else "Do" or "Every".
	Handler string
	// Session is the session for which the handler ran, or nil.
	Session *Session
	// Err is the handler's error, or the value of its panic.
	Err error
	// Stack is the stack trace of a panic, or nil.
	Stack []byte
}

// Recovery is what a room does after a [Failure].
type Recovery int

const (
	// Reload has the same effect as a nil Handlers.Error: the backend logs the failure, drops the uncommitted changes, and gives up the room.
	Reload Recovery = iota
	// Continue keeps what the handler has changed, and counts its event as handled. A message is acknowledged, a request gets 500
	// and its key is remembered, an alarm is spent, and a session whose Join has failed is closed. The backend logs the failure,
	// unless it has just logged the same one or many others.
	Continue
)

// These are values of Failure.Handler on which the SDK's own behaviour depends.
const handlerEvery, handlerMessage, handlerSave = "Every", "Message", "Save"

var (
	errPanic     = errors.New("handler panicked")
	errContinued = errors.New("the function has panicked, and the room goes on")
)

// caughtPanic is the value and the stack trace of a panic.
type caughtPanic struct {
	value any
	stack []byte
}

// handlerGuard calls the application's handlers for a room, and decides what follows from their failures.
type handlerGuard struct{ room *Room }

func (r *Room) guard() handlerGuard { return handlerGuard{r} }

// catch runs one of the application's handlers.
func (g handlerGuard) catch(name string, handler func()) (p *caughtPanic) {
	defer func() {
		if value := recover(); value != nil {
			p = &caughtPanic{value, debug.Stack()}
		}
		g.room.trace.end()
		if name == handlerEvery || name == handlerSave { // ticks and their commits would never let a room become idle
			g.room.commits.Changed()
		} else {
			g.room.commits.Used()
		}
	}()
	handler()
	return nil
}

// call runs a handler and returns its error. After a panic, it returns errContinued if the room goes on. Otherwise it returns
// errPanic, and the caller must give up the room.
func (g handlerGuard) call(name string, s *Session, handler func() error) (err error) {
	if p := g.catch(name, func() { err = handler() }); p != nil {
		return g.handlePanic(name, s, p)
	}
	return err
}

func (g handlerGuard) handlePanic(name string, s *Session, p *caughtPanic) error {
	if g.goesOn(p.failure(name, s)) {
		return errContinued
	}
	p.log(g.room, name)
	g.room.commits.Abandon()
	return errPanic
}

// callWithoutRecovery is like call, for a handler after whose failure the room cannot go on.
func (g handlerGuard) callWithoutRecovery(name string, handler func() error) (err error) {
	if p := g.catch(name, func() { err = handler() }); p != nil {
		p.log(g.room, name)
		g.room.commits.Abandon()
		g.callError(p.failure(name, nil))
		return errPanic
	}
	if _, intended := errors.AsType[*CloseError](err); err != nil && !intended {
		g.callError(Failure{Handler: name, Err: err})
	}
	return err
}

// callTimer runs a function that the SDK's own timers call. Its failure would repeat in the reloaded room without any
// client's doing, so the room stays until it has reached minRoomAge.
func (g handlerGuard) callTimer(name string, reported wire.Handler, f func()) {
	r := g.room
	if err := g.call(name, nil, func() error { f(); return nil }); errors.Is(err, errPanic) {
		r.beginRelease()
		chans.Sleep(r.ctx, minRoomAge-time.Since(r.acceptedAt))
		r.releaseAfterPanic(reported)
	}
}

// callError calls Handlers.Error. It waits for the lease without Room.awaitLease, which could commit what the handler has left.
func (g handlerGuard) callError(f Failure) Recovery {
	r := g.room
	if r.b.handlers.Error == nil || !r.b.lease.Wait(r.ctx.Done()) || r.inPhase(phaseGone) {
		return Reload
	}
	if f.Handler == handlerMessage {
		f.Session.holdClose()
	}
	recovery := Reload
	// The call counts as a use of the room only if the failed handler does.
	if p := g.catch(f.Handler, func() { recovery = r.b.handlers.Error(r, f) }); p != nil {
		p.log(r, "Error")
	}
	return recovery
}

// goesOn calls Handlers.Error, and reports whether that lets the room go on.
func (g handlerGuard) goesOn(f Failure) bool {
	r := g.room
	if g.callError(f) != Continue {
		return false
	}
	if r.continued.Allow(f.Handler, fmt.Sprintf("%.200v", f.Err)) { // any client may be able to cause the failure
		r.b.cfg.Log.Error(fmt.Sprintf("room %v goes on after a failure in %s: %q\n\n%s", r.id, f.Handler, f.Err, f.Stack))
	}
	return true
}

// releaseAfterPanic tells the node which handler has failed, and releases the room, because its state may be inconsistent.
func (r *Room) releaseAfterPanic(handler wire.Handler) {
	r.trace.reportFailure(handler)
	r.releaseOrEvict()
}

// releaseOrEvict gives up the room, even while the tunnel is down.
func (r *Room) releaseOrEvict() {
	if r.Release() != nil && !r.inPhase(phaseSaving) {
		r.b.removeRoom(r)
		r.evict()
	}
}

func (p *caughtPanic) failure(handler string, s *Session) Failure {
	err, isError := p.value.(error)
	if !isError {
		err = fmt.Errorf("%v", p.value)
	}
	return Failure{Handler: handler, Session: s, Err: err, Stack: p.stack}
}

func (p *caughtPanic) log(r *Room, handler string) {
	log := r.b.cfg.Log
	if !log.Enabled(context.Background(), slog.LevelError) {
		log = slog.Default() // report the panic even if the configured logger discards errors
	}
	// The default log handler preserves line breaks in the message, but escapes them in attributes.
	log.Error(fmt.Sprintf("panic in %s of room %v: %v\n\n%s", handler, r.id, p.value, p.stack))
}
