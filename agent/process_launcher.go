package agent

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/internal/usertext"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	launcherCheckInterval = 100 * time.Millisecond
	// healthSpreadTime is how long the leader may take to learn that an agent wants no new rooms: a heartbeat, and a round of gossip.
	healthSpreadTime = 2 * time.Second
)

var (
	errAgentStopping = &sdk.CloseError{Code: wire.CodeTryLater, Reason: "The agent is stopping, and starts no new rooms; try again later"}
	errNoLease       = &sdk.CloseError{Code: wire.CodeRestart, Reason: "The agent has lost contact with its cluster; reconnect"}
)

// launcher runs the matches of an agent with a ProcessConfig.
type launcher struct {
	cfg       ProcessConfig
	serverURL string
	hostname  string // of serverURL
	hangWait  time.Duration
	leaseWait time.Duration
	template  programTemplate
	limits    *roomLimits
	failures  failureHistory
	slots     *semaphore.Weighted // processes. One that is stopping has its slot, but no longer counts in limits
	log       *slog.Logger
	refusals  *loglimit.Logger
	running   sync.WaitGroup

	mu         sync.Mutex
	matches    map[wire.RoomID]*match // each room's latest, until its process has ended
	stoppingAt time.Time              // zero until finish
}

// newLauncher validates cfg, whose Process is set.
func newLauncher(cfg Config) (*launcher, error) {
	secret := usertext.Trim(string(cfg.Backend.Secret))
	if err := cfg.Process.check(cfg.ServerURL, secret); err != nil {
		return nil, err
	}
	u, err := parseServerURL(withPort(cfg.ServerURL, "0"))
	if err != nil {
		return nil, err
	}
	process := cfg.Process.withDefaults()
	return &launcher{
		cfg: process, serverURL: cfg.ServerURL, hostname: u.Hostname(), hangWait: cfg.HangWait, leaseWait: cfg.ServerWait,
		template: programTemplate{command: process.Command, env: inheritedEnvironment(os.Environ(), secret)},
		limits:   newRoomLimits(process), slots: semaphore.NewWeighted(int64(process.MaxRooms)), matches: map[wire.RoomID]*match{},
		log: cfg.Backend.Log, refusals: loglimit.New(cfg.Backend.Log, loglimit.Interval),
	}, nil
}

// enter returns the room's match, and starts one with data if there is none. It runs in the room's handlers.
func (l *launcher) enter(room *sdk.Room, s starter, data []byte) (*match, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	previous := l.matches[room.ID()]
	if previous != nil && previous.room == room && previous.ctx.Err() == nil {
		return previous, previous.admitClient(s)
	}
	p, err := l.admit(room.ID(), s)
	if err != nil {
		l.refusals.Log(slog.LevelWarn, err.Error(), "refusing a room", "room", room.ID().String(), "reason", reasonOf(err))
		return nil, err
	}
	m := newMatch(l, room, p, data)
	l.matches[room.ID()] = m
	useOf(room).match = m
	l.running.Go(func() {
		defer l.forget(m)
		m.run(previous)
	})
	return m, nil
}

func reasonOf(err error) string {
	if refusal, ok := errors.AsType[*sdk.CloseError](err); ok {
		return refusal.Reason
	}
	return err.Error()
}

// admit is called with l.mu held.
func (l *launcher) admit(room wire.RoomID, s starter) (place, error) {
	switch {
	case !l.stoppingAt.IsZero():
		return place{}, errAgentStopping
	case l.failures.isBanned(room):
		return place{}, errKeepsFailing
	}
	return l.limits.admit(room, s)
}

func (l *launcher) forget(m *match) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.matches[m.room.ID()] == m {
		delete(l.matches, m.room.ID())
	}
}

// sendsElsewhere reports whether a room that enter has refused with err should be placed again. That is so if the leader may have
// chosen this agent before it knew of the stop, or if the room's match here has ended. sendsElsewhere then waits until the leader knows,
// and until that match's process has exited.
func (l *launcher) sendsElsewhere(room *sdk.Room, err error) bool {
	if !errors.Is(err, errAgentStopping) {
		return false
	}
	l.mu.Lock()
	wait := healthSpreadTime - time.Since(l.stoppingAt)
	l.mu.Unlock()
	if m := useOf(room).match; m != nil {
		<-m.done
		wait = max(wait, lastMessageDelay)
	}
	return wait > 0 && chans.Sleep(room.Context(), wait) && room.Release() == nil
}

// watch reports the agent's health, and ends all matches when their rooms may have moved. It returns when ctx ends.
func (l *launcher) watch(ctx context.Context, backend *sdk.Backend) {
	leasedAt, wasBroken := time.Now(), false
	for chans.Sleep(ctx, launcherCheckInterval) {
		if backend.HasLease() {
			leasedAt = time.Now()
		} else if time.Since(leasedAt) >= l.leaseWait {
			l.endAll(errNoLease)
		}
		isBroken := l.failures.isCommandBroken()
		if isBroken && !wasBroken {
			l.log.Error("the processes of several rooms have failed to start, so new rooms go to other agents; check the command")
		}
		wasBroken = isBroken
		if isBroken || l.isStopping() {
			backend.SetHealth(sdk.Degraded)
		} else {
			backend.SetHealth(sdk.Healthy)
		}
	}
}

func (l *launcher) isStopping() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.stoppingAt.IsZero()
}

func (l *launcher) endAll(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.matches {
		m.end(cause)
	}
}

// stopAll follows finish, and stops the remaining matches side by side.
func (l *launcher) stopAll() {
	var stops sync.WaitGroup
	l.mu.Lock()
	for _, m := range l.matches {
		stops.Go(func() { m.stop(context.Background()) })
	}
	l.mu.Unlock()
	stops.Wait()
}

// finish refuses new matches, and waits up to ProcessConfig.FinishWithin for the others, or until ctx ends.
func (l *launcher) finish(ctx context.Context) {
	l.mu.Lock()
	l.stoppingAt = time.Now()
	var ends []chan struct{}
	for _, m := range l.matches {
		ends = append(ends, m.done)
	}
	l.mu.Unlock()
	if len(ends) == 0 || l.cfg.FinishWithin == 0 {
		return
	}
	l.log.Info("waiting for the running rooms to finish", "rooms", len(ends), "within", l.cfg.FinishWithin)
	ctx, cancel := context.WithTimeout(ctx, l.cfg.FinishWithin)
	defer cancel()
	for _, done := range ends {
		chans.Wait(ctx, done)
	}
	chans.Sleep(ctx, closeForwardDelay)
}
