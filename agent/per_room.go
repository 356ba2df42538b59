package agent

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/internal/protocol/agenthooks"
	"github.com/trunkline-edge/trunkline/internal/protocol/roomnames"
	"github.com/trunkline-edge/trunkline/internal/system/usertext"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	perRoomCheckInterval = 100 * time.Millisecond
	// healthSpreadTime is how long the leader may take to learn that an agent wants no new rooms: a heartbeat, and a round of gossip.
	healthSpreadTime = 2 * time.Second
)

var (
	errAgentStopping = &sdk.CloseError{Code: wire.CodeTryLater, Reason: "The agent is stopping, and starts no new rooms; try again later"}
	errNoLease       = &sdk.CloseError{Code: wire.CodeRestart, Reason: "The agent has lost contact with its cluster; reconnect"}
	errRoomClosed    = &sdk.CloseError{Code: wire.CodeRoomClosed, Reason: wire.CodeRoomClosed.Reason()}
)

// perRoom implements servers for an agent that runs a process for each room. It decides when a room gets a match, which runs and
// restarts that process. The fields before mu are constant, or safe for concurrent use.
type perRoom struct {
	*matchEnv                  // never nil
	leaseWait time.Duration    // how long the processes outlive the agent's lease
	refusals  *loglimit.Logger // log at a limited rate

	mu         sync.Mutex             // guards the fields below; it is taken before a match's lock
	matches    map[wire.RoomID]*match // each room's latest, until its process has ended
	stoppingAt time.Time              // when finish began, after which no match starts; zero until then
}

// newPerRoom validates cfg, whose Process must be set, and returns a perRoom that runs no process yet.
func newPerRoom(cfg Config) (*perRoom, error) {
	secret := usertext.Trim(string(cfg.Backend.Secret))
	if err := cfg.Process.check(cfg.ServerURL, secret, cfg.Backend.Log); err != nil {
		return nil, err
	}
	u, err := parseServerURL(withPort(cfg.ServerURL, "0"))
	if err != nil {
		return nil, err
	}

	process := cfg.Process.withDefaults()
	env := &matchEnv{
		cfg: process, serverURL: cfg.ServerURL, hostname: u.Hostname(), hangWait: cfg.HangWait, log: cfg.Backend.Log,
		template: programTemplate{command: process.Command, env: inheritedEnvironment(os.Environ(), secret), stdinOpen: process.StdinOpen},
		limits:   newRoomLimits(process), slots: semaphore.NewWeighted(int64(process.MaxRooms)),
	}
	return &perRoom{
		matchEnv: env, leaseWait: cfg.ServerWait, refusals: loglimit.New(env.log, loglimit.Interval), matches: map[wire.RoomID]*match{},
	}, nil
}

// hooks returns the callbacks by which the SDK reports a new tunnel, asks to stop the process of a room that an operator has closed, and
// reports that a room which failed to start here has started on another agent.
func (p *perRoom) hooks() *agenthooks.Hooks {
	return &agenthooks.Hooks{SetTunnel: p.reports.setTunnel, StopProcess: p.stopProcess, StartedElsewhere: p.startedElsewhere}
}

func startOf(room *sdk.Room) agenthooks.Start { return agenthooks.StartOf(room.Context()) }

func (p *perRoom) create(room *sdk.Room, data []byte) (roomServer, error) {
	server, err := p.findOrStart(room, creatorOf(startOf(room).Creator()), data)
	return server, refusalOfCreate(err)
}

func (p *perRoom) enter(room *sdk.Room, user, addr string, flags wire.RequestFlags) (roomServer, error) {
	return p.findOrStart(room, starterOf(user, addr, flags), nil)
}

// findOrStart returns a visit to the room's match, and starts a match with data if none is running. If a limit or a stop forbids that, it
// logs and returns the refusal, and tells the node if the agent is full. It runs in the room's handlers.
func (p *perRoom) findOrStart(room *sdk.Room, s starter, data []byte) (roomServer, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if m := useOf(room).match; m != nil && (m.ctx.Err() == nil || m.answersQueue) {
		return &visit{match: m}, nil
	}

	if err := p.takePlace(room.ID(), s); err != nil {
		if errors.Is(err, errAgentFull) {
			p.reports.refusedAsFull(room)
		}
		p.refusals.Log(slog.LevelWarn, err.Error(), "refusing a room", roomnames.LogArgs(room.ID(), room.Name(), "reason", reasonOf(err))...)
		return nil, err
	}

	m := newMatch(p.matchEnv, room, s, data)
	p.begin(m)
	return &visit{match: m}, nil
}

// begin makes m its room's current match, and starts the goroutine that runs the match's processes and then removes it from p.matches.
// The caller holds p.mu.
func (p *perRoom) begin(m *match) {
	previous := p.matches[m.room.ID()]
	p.matches[m.room.ID()] = m
	m.use.match = m
	p.running.Go(func() {
		defer p.forget(m)
		m.run(previous)
	})
}

func reasonOf(err error) string {
	if refusal, ok := errors.AsType[*sdk.CloseError](err); ok {
		return refusal.Reason
	}
	return err.Error()
}

// takePlace reserves capacity for a room's process, and counts it against the user and address that start it. It fails if the agent is
// stopping, the room keeps failing, or a limit is reached. The caller holds p.mu.
func (p *perRoom) takePlace(room wire.RoomID, s starter) error {
	switch {
	case !p.stoppingAt.IsZero():
		return errAgentStopping
	case p.failures.isBanned(room):
		return errKeepsFailing
	}
	return p.limits.takePlace(room, s)
}

func (p *perRoom) forget(m *match) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.matches[m.room.ID()] == m {
		delete(p.matches, m.room.ID())
	}
}

// sendElsewhere releases a room that the stopping agent has refused, so that another agent gets it, and reports whether it did. It keeps
// the room if err is not errAgentStopping, or if the leader knows of the stop already and the room has had no match here. Before a release,
// it waits until the leader knows of the stop, and until the room's process has exited.
func (p *perRoom) sendElsewhere(room *sdk.Room, err error) bool {
	if !errors.Is(err, errAgentStopping) {
		return false
	}

	p.mu.Lock()
	wait := healthSpreadTime - time.Since(p.stoppingAt)
	p.mu.Unlock()
	if m := useOf(room).match; m != nil {
		<-m.done
		wait = max(wait, lastMessageDelay)
	}

	if wait <= 0 || !chans.Sleep(room.Context(), wait) {
		return false
	}
	return room.Release() == nil
}

// delaysFirstJoin, hangs and takesNoMessages always return false, because a room's process starts for its first client, and its failure
// affects no other room.
func (p *perRoom) delaysFirstJoin() bool { return false }
func (p *perRoom) hangs() bool           { return false }
func (p *perRoom) takesNoMessages() bool { return false }

// watch reports the agent as degraded while it is stopping or pauses because of a broken command, and as healthy otherwise. It ends all
// matches once the agent has had no lease for leaseWait, because their rooms may have moved. It returns when ctx ends.
func (p *perRoom) watch(ctx context.Context, backend *sdk.Backend) {
	leasedAt := time.Now()
	for chans.Sleep(ctx, perRoomCheckInterval) {
		if backend.HasLease() {
			leasedAt = time.Now()
		} else if time.Since(leasedAt) >= p.leaseWait {
			p.endAll(errNoLease)
		}

		if p.build.isPaused() || p.isStopping() {
			backend.SetHealth(sdk.Degraded)
		} else {
			backend.SetHealth(sdk.Healthy)
		}
	}
}

func (p *perRoom) isStopping() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.stoppingAt.IsZero()
}

// stopProcess ends the match of a room that an operator has closed, which stops the room's process, with the cause errRoomClosed.
func (p *perRoom) stopProcess(room wire.RoomID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.matches[room]; m != nil {
		m.end(errRoomClosed)
	}
}

func (p *perRoom) endAll(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.matches {
		m.end(cause)
	}
}

// finish refuses new matches, waits up to ProcessConfig.FinishWithin for the running ones to end, and finally calls stopRetries. If it has
// waited for any, it also sleeps for closeForwardDelay, within the same limit. It must not call FinishRequests, because the node would then
// move rooms, and a move cuts their processes' StopTimeout short.
func (p *perRoom) finish(ctx context.Context, _ *sdk.Backend, stopRetries func()) {
	defer stopRetries()

	p.mu.Lock()
	p.stoppingAt = time.Now()
	var ends []chan struct{}
	for _, m := range p.matches {
		ends = append(ends, m.done)
	}
	p.mu.Unlock()
	if len(ends) == 0 || p.cfg.FinishWithin == 0 {
		return
	}

	p.log.Info("waiting for the running rooms to finish", "rooms", len(ends), "within", p.cfg.FinishWithin)
	ctx, cancel := context.WithTimeout(ctx, p.cfg.FinishWithin)
	defer cancel()
	for _, done := range ends {
		chans.Wait(ctx, done)
	}

	chans.Sleep(ctx, closeForwardDelay)
}

// stop ends the remaining matches concurrently, and waits until their processes have exited.
func (p *perRoom) stop() {
	var stops sync.WaitGroup
	p.mu.Lock()
	for _, m := range p.matches {
		stops.Go(func() { m.stop(context.Background()) })
	}
	p.mu.Unlock()
	stops.Wait()
}

func (p *perRoom) close() { p.running.Wait() }
