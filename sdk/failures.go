package sdk

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/wire"
)

// minRoomAge is how old a room must be before it is released for a panic in a tick or in Rejoined. That limits how often it is reloaded.
const minRoomAge = time.Second

// Failure tells Handlers.Error which handler has failed, for which session, with what error and, after a panic, with what stack trace.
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

// Recovery is the result of Handlers.Error, which says what a room does after a [Failure]: it is reloaded, or it continues.
type Recovery int

const (
	// Reload makes the backend log the failure, drop the uncommitted changes, and give up the room. A nil Handlers.Error does the same,
	// except in a backend without a Store, where a failure for a session only closes that session.
	Reload Recovery = iota
	// Continue keeps what the handler has changed, and counts its event as handled. A message is acknowledged, a request gets 500
	// and its key is remembered, an alarm is spent, and a session whose Join has failed is closed. The backend logs the failure,
	// unless it has just logged the same one or many others.
	Continue
)

var (
	errPanic     = errors.New("handler panicked")
	errContinued = errors.New("the function has panicked, and the room goes on")
)

// caughtPanic is the value and the stack trace of a panic.
type caughtPanic struct {
	value any
	stack []byte
}

// failingRoom is the interface through which the type failures calls its room's Handlers.Error.
type failingRoom interface {
	callError(Failure) Recovery
}

// failures calls the application's handlers for a room, and decides what follows from their errors and panics. The room's worker
// owns it.
type failures struct {
	*roomEnv
	room      failingRoom      // never changes
	activity  *roomActivity    // never changes
	continued loglimit.Limiter // for the failures after which the room goes on
	streaks   failureStreaks
}

// catch runs one of the application's handlers, and returns its panic or nil. It clears the previous handler's excuse first. Afterwards,
// even after a panic, it ends the handler's trace and marks the room as changed.
func (fl *failures) catch(handler wire.Handler, run func()) (p *caughtPanic) {
	defer func() {
		fl.running.end()
		value := recover()
		if value != nil {
			p = &caughtPanic{value, debug.Stack()}
		}
		fl.trace.end()
		if handler == wire.HandlerEvery || handler == wire.HandlerSave { // ticks and their commits would never let a room become idle
			fl.commits.Changed(commit.Plain)
		} else {
			fl.commits.Changed(commit.Use)
		}
	}()

	fl.excuse.reset()
	fl.running.begin(handler)
	run()
	return nil
}

// call runs a handler and returns its error. After a panic, it asks Handlers.Error, and returns errContinued if the room goes on. Otherwise
// it logs the panic, drops the room's uncommitted changes and returns errPanic, and the caller must give up the room.
func (fl *failures) call(handler wire.Handler, s *Session, run func() error) (err error) {
	p := fl.catch(handler, func() { err = run() })
	if p != nil {
		return fl.handlePanic(handler, s, p)
	}
	if err == nil {
		fl.streaks.succeeded(fl.roomEnv, handler)
	}
	return err
}

func (fl *failures) handlePanic(handler wire.Handler, s *Session, p *caughtPanic) error {
	goesOn := fl.report(p.failure(handler, s))
	if goesOn {
		return errContinued
	}
	if fl.excuse.granted {
		fl.logger().Warn("reloading a room whose handler was interrupted", "handler", handlerName(handler), "err", p.value)
	} else {
		p.log(fl.roomEnv, handlerName(handler))
	}
	fl.commits.Abandon()
	return errPanic
}

// callWithoutRecovery runs a handler after whose failure the room cannot go on, and returns its error. After a panic, it logs that, drops
// the room's uncommitted changes and returns errPanic. It reports a panic, and any error but a CloseError, to Handlers.Error, but unlike
// call it ignores the answer.
func (fl *failures) callWithoutRecovery(handler wire.Handler, run func() error) (err error) {
	p := fl.catch(handler, func() { err = run() })
	if p != nil {
		p.log(fl.roomEnv, handlerName(handler))
		fl.commits.Abandon()
		fl.ask(p.failure(handler, nil))
		return errPanic
	}

	if _, intended := errors.AsType[*CloseError](err); err != nil && !intended {
		fl.ask(Failure{Handler: handlerName(handler), Err: err})
	}
	return err
}

// ask adds a failure to the backend's failureLog, calls Handlers.Error, and returns its decision on whether the room goes on. It returns
// Reload if that handler panics, if the failure is excused by an interrupted Fetch, or if the room ends first. Before the call
// it waits for the lease, without worker.awaitLease, which could commit the failed handler's partial changes.
func (fl *failures) ask(f Failure) Recovery {
	if fl.handlers().Error == nil || fl.stored != nil { // without a store, a reload loses the room's state, so Error still decides
		fl.excuse.consider()
	}
	if !fl.excuse.granted {
		fl.logFailure(handlerNumber(f.Handler))
	}
	if fl.excuse.granted {
		return Reload
	}
	if fl.handlers().Error == nil {
		return fl.recoverByDefault(f)
	}

	hasLease := fl.b.lease.Wait(fl.life.ctx.Done())
	if !hasLease || fl.inPhase(phaseGone) {
		return Reload
	}

	failed := handlerNumber(f.Handler)
	if failed == wire.HandlerMessage {
		f.Session.delayClose()
	}
	recovery := Reload
	// Run Handlers.Error under the failed handler's number, so that it keeps the room from being idle only if that handler would.
	p := fl.catch(failed, func() { recovery = fl.room.callError(f) })
	if p != nil {
		p.log(fl.roomEnv, "Error")
	}
	return recovery
}

// recoverByDefault stands in for Handlers.Error. Without a store, a reload would let one player erase the room for everyone, so a failure
// for a session only closes that session.
func (fl *failures) recoverByDefault(f Failure) Recovery {
	if fl.stored != nil || f.Session == nil {
		return Reload
	}

	failed := handlerNumber(f.Handler)
	if failed == wire.HandlerMessage {
		f.Session.delayClose()
	}
	if failed != wire.HandlerJoin { // a failed join has a close code of its own
		_ = f.Session.Close(wire.CodePolicy, "the room's handler has failed; see the backend's log") // fails only if the session has ended
	}
	return Continue
}

// report asks Handlers.Error about a failure, and returns whether the room goes on. If it does, report counts the error in fl.activity,
// and logs the failure at a limited rate.
func (fl *failures) report(f Failure) (goesOn bool) {
	recovery := fl.ask(f)
	if recovery != Continue {
		return false
	}
	fl.activity.countError(handlerNumber(f.Handler))
	fl.streaks.failed(fl.roomEnv, handlerNumber(f.Handler))
	mayLog := fl.continued.Allow(f.Handler, fmt.Sprintf("%.200v", f.Err)) // any client may be able to cause the failure
	if mayLog {
		fl.b.cfg.Log.Error(fmt.Sprintf("room %v goes on after a failure in %s: %q\n\n%s", fl.label(), f.Handler, f.Err, f.Stack))
	}
	return true
}

func (p *caughtPanic) failure(handler wire.Handler, s *Session) Failure {
	err, isError := p.value.(error)
	if !isError {
		err = fmt.Errorf("%v", p.value)
	}
	return Failure{Handler: handlerName(handler), Session: s, Err: err, Stack: p.stack}
}

func (p *caughtPanic) log(env *roomEnv, handler string) {
	log := env.b.cfg.Log
	if !log.Enabled(context.Background(), slog.LevelError) {
		log = slog.Default() // report the panic even if the configured logger discards errors
	}
	// Log the stack trace as part of the message, because the default log handler escapes line breaks in attributes.
	log.Error(fmt.Sprintf("panic in %s of room %v: %v\n\n%s", handler, env.label(), escapeControls(fmt.Sprint(p.value)), p.stack))
}

var transientErrors = []error{
	errPanic, errSavedState, ErrDetached, ErrGone, context.Canceled, context.DeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, driver.ErrBadConn,
}

// databaseError is an error that a database server has sent, as pgx and lib/pq return it.
type databaseError interface {
	error
	SQLState() string
}

// transientSQLStates are the prefixes of the SQLSTATE codes of transient errors: a lost connection, a rolled back transaction, a lack of
// resources, an operator's intervention, an error of the server's system, a former primary, and a timeout for a lock.
var transientSQLStates = []string{"08", "40", "53", "57", "58", "25006", "55P03"}

func isTransientSQLState(state string) bool {
	return slices.ContainsFunc(transientSQLStates, func(start string) bool { return strings.HasPrefix(state, start) })
}

// isTransient reports whether a handler's error is transient rather than a decision of the application. That covers transientErrors, the
// SQL errors of transientSQLStates, and errors of the network or the system, except a missing file. After a transient error, the client
// must be able to try again.
func isTransient(err error) bool {
	if slices.ContainsFunc(transientErrors, func(target error) bool { return errors.Is(err, target) }) {
		return true
	}
	if database, isDatabase := errors.AsType[databaseError](err); isDatabase && isTransientSQLState(database.SQLState()) {
		return true
	}
	if _, isSystemCall := errors.AsType[syscall.Errno](err); isSystemCall {
		_, isNetwork := errors.AsType[*net.OpError](err)
		return isNetwork || !errors.Is(err, fs.ErrNotExist) // a missing file means that there is no such room
	}
	_, isNetwork := errors.AsType[net.Error](err)
	return isNetwork
}
