package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/roomnames"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// exitWait is how long a session whose connection has broken waits for its process's exit, whose status decides the close code.
	exitWait = time.Second
	// lastMessageDelay is the pause between a process's exit and its room's departure. It lets the process's last messages reach the
	// clients' nodes, which drop the frames of a room that has left.
	lastMessageDelay = rejectedRoomTTL
)

var (
	errMatchOver    = &sdk.CloseError{Code: wire.CodeNormal, Reason: "The room's process has finished"}
	errStartFailed  = &sdk.CloseError{Code: wire.CodeTryLater, Reason: "The room's process failed to start; see the agent's log"}
	errKeepsFailing = &sdk.CloseError{Code: wire.CodeTryLater, Reason: "The room's process keeps failing; try again in a minute"}

	errHung = endedBy(wire.ProcessHung, errors.New("the process has stopped answering"))
	// errRoomLeaves ends the match of a room that leaves this agent. It is no close error, because kept clients follow their room.
	errRoomLeaves = errors.New("the room leaves this agent")
	errRoomIdle   = fmt.Errorf("%w, because it is idle", errRoomLeaves)
)

// matchEnv holds what all rooms' processes of an agent share: the configuration, the limits, the history of failures and the reports to
// the node. Its fields are constant, or safe for concurrent use.
type matchEnv struct {
	cfg       ProcessConfig       // with its defaults
	serverURL string              // Config.ServerURL, which still has the port's placeholder
	hostname  string              // of serverURL
	hangWait  time.Duration       // Config.HangWait
	template  programTemplate     // what each process is started with
	limits    *roomLimits         // has a place for each match that has not ended
	failures  failureHistory      // bans rooms
	build     buildHealth         // shows a broken command
	reports   processReports      // tell the node about the processes
	slots     *semaphore.Weighted // one for each process. A process that is stopping keeps its slot, but no longer counts in limits
	log       *slog.Logger        // never nil
	running   sync.WaitGroup      // the goroutines of all matches
}

// match runs a room's process and restarts it after crashes, until the process finishes or keeps failing, or the room is idle or leaves. A
// room gets a new match if a client arrives after the end of one. Each session and request sees the match through a visit.
type match struct {
	// These fields are constant: the room, the caller who started it, its data, the log, the reports, and the signal of the match's end.
	env    *matchEnv      // the same for all matches of the agent
	room   *sdk.Room      // it may have left the agent
	use    *roomUse       // the room's Data, for calls outside its handlers
	place  starter        // the caller against whose limits the room counts
	data   []byte         // the body of the create, or nil
	log    *slog.Logger   // names the room
	report *processReport // tells the node about each process
	done   chan struct{}  // closed when the last process has ended

	refusal error // why a room from another agent has got no place, or nil; constant once run has begun

	// Only the goroutine of run uses these fields: a start's timeout, whether the room must stay here, and when it first got ready.
	startTimeout time.Duration // of the current start
	mustStay     bool          // no other agent has taken the room since its last start has failed
	firstReady   time.Time     // when the first process got ready; zero until then

	answersQueue bool // the match has ended, but the clients in the room's queue still belong to it; only for the room's handlers

	ctx    context.Context         // its cause is what the clients are told, unless the room has left
	cancel context.CancelCauseFunc // only end calls it
	killed context.Context         // ends when the process may not use the rest of its StopTimeout
	kill   context.CancelFunc      // ends killed

	mu        sync.Mutex   // guards the fields below
	isCounted bool         // place is taken in env.limits; false once the match has ended
	listening *upstream    // nil while no process listens
	changed   chans.Signal // at each change of listening
}

// newMatch returns a match that has not started yet. The match owns the capacity that the caller has reserved in env.limits.
func newMatch(env *matchEnv, room *sdk.Room, p starter, data []byte) *match {
	m := &match{
		env: env, room: room, use: useOf(room), data: slices.Clone(data), place: p, isCounted: true,
		log: env.log.With(roomnames.LogArgs(room.ID(), room.Name())...), done: make(chan struct{}),
	}
	m.report = &processReport{all: &env.reports, room: room.ID(), epoch: room.Epoch(), withOutput: env.cfg.ReportOutput}
	m.ctx, m.cancel = context.WithCancelCause(room.Context())
	m.killed, m.kill = context.WithCancel(context.Background())
	return m
}

// end cancels the match with a cause, which stops the room's process, and shortens the unused room's stay to rejectedRoomTTL. The
// process's connections stay open until it exits. end first takes the room out of the agent's limits, because a client that learns of
// the end may return at once.
func (m *match) end(cause error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isCounted {
		m.isCounted = false
		m.env.limits.release(m.place)
	}
	if m.ctx.Err() == nil {
		m.use.shorten(rejectedRoomTTL)
	}
	m.cancel(cause)
}

// stop ends the match for a room that leaves, and waits until its process has exited. It kills the process if ctx ends first. If the room
// was in use, it then sleeps for lastMessageDelay, so that the process's last messages reach the clients.
func (m *match) stop(ctx context.Context) {
	defer context.AfterFunc(ctx, m.kill)()
	hasClients := m.use.hasUsers()
	m.end(errRoomLeaves)
	<-m.done
	if hasClients {
		time.Sleep(lastMessageDelay)
	}
}

// leave implements roomServer by calling endUse. It ignores its arguments, because the match knows its roomUse and chooses the TTL.
func (m *match) leave(*roomUse, time.Duration) { m.endUse() }

// endUse ends one use of the room, such as a session or a request, and keeps the room for ProcessConfig.Idle, or only briefly if the
// match has ended. It does not matter whether the process has accepted the client, because the process costs the same.
func (m *match) endUse() {
	m.mu.Lock() // orders this with end
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		m.use.end(rejectedRoomTTL)
	} else {
		m.use.end(m.env.cfg.Idle)
	}
}

// run runs the room's process, reports each exit to the node, and restarts the process until the match ends. It first waits for a free
// slot, and for the room's previous process to end. A match with a refusal only declines its room.
func (m *match) run(previous *match) {
	defer close(m.done)
	defer m.end(nil)
	defer context.AfterFunc(m.ctx, func() { m.end(nil) })() // the room has left

	if previous != nil {
		// The room's previous process may still be saving, so the next one must not start yet.
		<-previous.done
	}
	if m.refusal != nil {
		m.decline()
		return
	}

	if err := m.env.slots.Acquire(m.ctx, 1); err != nil {
		return
	}
	defer m.env.slots.Release(1)

	for m.ctx.Err() == nil {
		m.chooseStartTimeout()
		output := newProcessOutput(m.log)
		wasReady, err := m.runProcess(output)
		lastLines := output.finish()
		m.report.ended(err, context.Cause(m.ctx), lastLines)
		if cause := m.handleExit(wasReady, err, lastLines); cause != nil {
			m.end(cause)
		}
		m.publish(nil)
	}
}

// failureReasons holds the close errors that clients get when their match ends because its process has failed to start, keeps failing,
// or has crashed.
type failureReasons struct{ startFailed, keepsFailing, crashed error }

var (
	plainReasons  = failureReasons{startFailed: errStartFailed, keepsFailing: errKeepsFailing, crashed: errServerRestarted}
	memoryReasons = failureReasons{startFailed: errStaysOutOfMemory, keepsFailing: errStaysOutOfMemory, crashed: errOutOfMemory}
)

// handleExit logs the end of a process, and returns the reason to end the match. It returns nil if the process should restart, or if the
// match has already ended. A failure counts towards the room's ban. After a failed start, the room tries another agent. After a crash, the
// process restarts unless the room is banned or nobody needs it.
func (m *match) handleExit(wasReady bool, err error, output string) error {
	failures := &m.env.failures
	id := m.room.ID()
	end := endOf(err, nil)
	reasons := plainReasons
	if end == wire.ProcessOutOfMemory {
		reasons = memoryReasons
		m.markOutOfMemory()
	}

	switch {
	case m.ctx.Err() != nil:
		m.log.Info("stopped a room's process", "reason", stopReason(m.ctx))
		return nil
	case end == wire.ProcessFinished:
		m.log.Info("a room's process has finished")
		return errMatchOver
	}

	failures.addFailure(id, m.room.Name())
	if !wasReady {
		m.log.Error("a room's process failed to start", "err", err, "output", output)
		return m.startElsewhere(end, reasons.startFailed)
	}

	m.log.Error("a room's process has crashed", "err", err, "output", output)
	switch {
	case failures.isBanned(id):
		return reasons.keepsFailing
	case !m.use.hasUsers() && !m.expectsClients():
		return reasons.crashed
	}
	return nil
}

// expectsClients reports whether the room was created with a body, and its first process got ready less than ProcessConfig.Idle ago. The
// first clients may then still be on their way, and need that body, which ends with the match. A restart does not extend that time.
func (m *match) expectsClients() bool {
	return len(m.data) > 0 && time.Since(m.firstReady) < m.env.cfg.Idle
}

func stopReason(ctx context.Context) string {
	if errors.Is(context.Cause(ctx), errNoLease) {
		return "the agent has no lease, so the room may have moved"
	}
	if errors.Is(context.Cause(ctx), errRoomClosed) {
		return "an operator has closed the room"
	}
	return "the room is idle or leaves this agent"
}

func (m *match) publish(server *upstream) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listening = server
	m.changed.Broadcast()
}

// currentServer returns the process that listens, or nil, and a channel that is closed when that changes.
func (m *match) currentServer() (server *upstream, changed <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.listening, m.changed.Next()
}

// find waits until the room's process listens, and returns it. isNew means that it differs from last, the caller's previous result. find
// fails when the match or ctx ends. wasRead states that last may have read the caller's request. find then does not wait, and fails unless
// last is still the room's process.
func (m *match) find(ctx context.Context, last *upstream, wasRead bool) (server *upstream, isNew bool, err error) {
	server, err = m.awaitThat(ctx, func(server *upstream) bool { return server != nil || wasRead })
	if err == nil && wasRead && server != last {
		return nil, false, cmp.Or(context.Cause(m.ctx), error(last.crashReason()))
	}
	return server, err == nil && server != last, err
}

// explainBreak waits up to exitWait for the exit of a process whose connection has broken. It returns the close error with which the
// match has ended, or nil if there is none.
func (m *match) explainBreak(ctx context.Context, server *upstream) (reason *sdk.CloseError) {
	ctx, cancel := context.WithTimeout(ctx, exitWait)
	defer cancel()
	_, _ = m.awaitThat(ctx, func(current *upstream) bool { return current != server })
	reason, _ = errors.AsType[*sdk.CloseError](context.Cause(m.ctx))
	return reason
}

func (m *match) awaitThat(ctx context.Context, wanted func(*upstream) bool) (*upstream, error) {
	for m.ctx.Err() == nil {
		server, changed := m.currentServer()
		if wanted(server) {
			return server, nil
		}
		select {
		case <-changed:
		case <-m.ctx.Done():
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, context.Cause(m.ctx)
}
