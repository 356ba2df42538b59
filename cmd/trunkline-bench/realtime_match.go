package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// match is one measurement of the game: a node, a backend, and rooms full of players.
type match struct {
	env    *environment
	game   gameConfig
	script string // the JavaScript backend, or empty for Go

	nodeURL        string
	backend, spare *subprocess.Process
	gamers         []*gamer
	from           time.Time // start of the time that is measured
}

// matchResult has the ticks, acknowledgement times, store calls and CPU time of the measured part of a match.
type matchResult struct {
	duration       time.Duration
	ticksPerSecond float64 // that a player receives, on average
	gaps, acks     []time.Duration
	ticks          []tickTimes    // of each player
	calls          map[string]int // of the store, by kind
	cpu            time.Duration  // of the backend
}

// progress returns the sample for the progress output: the tick rate, the backend's CPU time per tick, and the tick gaps' p50 and p99.
func (r matchResult) progress() sample {
	return sample{
		PerSecond: r.ticksPerSecond, CPUMicros: r.cpu.Seconds() * 1e6 * seats / float64(len(r.gaps)),
		P50Micros: quantileMillis(r.gaps, 0.5) * 1e3, P99Micros: quantileMillis(r.gaps, 0.99) * 1e3,
	}
}

func (m *match) measure(ctx context.Context, binary string, warmup time.Duration, t trial) (matchResult, error) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	if err := m.setUp(ctx, binary, t.rooms); err != nil {
		return matchResult{}, err
	}
	for _, g := range m.gamers {
		running.Go(func() { fail(fmt.Errorf("a client has ended: %w", g.client.Run(ctx))) })
	}

	result, err := m.play(ctx, warmup, t)
	if err != nil {
		return result, fmt.Errorf("%w; output of the backend: %s", err, m.backend.Tail())
	}
	return result, nil
}

func (m *match) setUp(ctx context.Context, binary string, rooms int) error {
	node, err := m.env.startCluster(ctx, binary, 1, false)
	if err != nil {
		return err
	}
	m.game.Tunnel = node.tunnelAddr
	m.nodeURL = "http://" + node.clientAddr
	m.backend, err = m.startBackend(ctx)
	if err != nil {
		return err
	}

	for i := range rooms * seats {
		token, err := sdk.IssueToken(sdk.Secret(m.game.Secret), sdk.UserToken{User: fmt.Sprint("player-", i)})
		if err != nil {
			return err
		}
		g, err := newGamer(i%seats, sdk.ClientConfig{
			Addrs: []string{"ws://" + node.clientAddr}, App: wire.AppIDOf(m.game.Secret).String(), Room: roomName(i / seats), Token: token,
		})
		if err != nil {
			return err
		}
		m.gamers = append(m.gamers, g)
	}
	return nil
}

// startBackend starts a Go or JavaScript backend, and returns its process when it has attached, or fails after setupTimeout. The backend's
// first line of output is the URL of its controls.
func (m *match) startBackend(ctx context.Context) (*subprocess.Process, error) {
	config, err := json.Marshal(m.game)
	if err != nil {
		return nil, err
	}
	command := subprocess.Command{Name: "backend", Args: []string{"game-backend"}, Env: []string{"BENCH_GAME=" + string(config)}, WaitReady: true}
	if m.script != "" {
		command.Path, command.Args = "node", []string{m.script}
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	return m.env.group.Start(ctx, command)
}

// play lets the players send during the warmup and the trial, checks that their rooms have counted every message, and returns what was
// measured during the trial.
func (m *match) play(ctx context.Context, warmup time.Duration, t trial) (matchResult, error) {
	if err := m.awaitTicks(ctx); err != nil {
		return matchResult{}, err
	}
	if err := m.ageRoom(ctx); err != nil {
		return matchResult{}, err
	}

	var sending sync.WaitGroup
	defer sending.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	playing, stop := context.WithCancel(ctx)
	defer stop()

	start := time.Now()
	errs := make([]error, len(m.gamers))
	for i, g := range m.gamers {
		sending.Go(func() { errs[i] = g.send(ctx, playing, start, m.game.SaveEveryMs > 0) })
	}

	chans.Sleep(ctx, warmup)
	result, err := m.observe(ctx, t)
	if err != nil {
		return result, err
	}

	stop()
	defer time.AfterFunc(setupTimeout+millis(m.game.SaveEveryMs), cancel).Stop()
	sending.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return result, errors.Join(errs[i], context.Cause(ctx))
	}

	if err := m.checkCounts(ctx); err != nil {
		return result, err
	}
	err = m.addTimes(&result)
	return result, err
}

// ageRoom sends two HTTP requests to the first room, to force its first two commits before the measurement. These commits are atypical,
// because they have no older file to delete. It does nothing if the game does not set saveEvery.
func (m *match) ageRoom(ctx context.Context) error {
	if m.game.SaveEveryMs == 0 {
		return nil
	}

	for range 2 {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, "/", nil)
		if err != nil {
			return err
		}
		resp, err := sdk.FetchRoom(sdk.FetchConfig{URL: m.nodeURL, Secret: sdk.Secret(m.game.Secret)}, roomName(0), req)
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("force a commit: %s", resp.Status)
		}
	}
	return nil
}

// observe runs the trial, and returns its duration. Unless the trial has replaced the backend, it also returns the calls of the store and
// the backend's CPU time.
func (m *match) observe(ctx context.Context, t trial) (r matchResult, err error) {
	if _, err := m.takeCalls(ctx); err != nil {
		return r, err
	}

	m.from = time.Now()
	cpuBefore := cpuTime(m.backend.PID())
	if err := t.play(m, ctx); err != nil {
		return r, err
	}
	r.duration = time.Since(m.from)

	if m.spare != nil {
		return r, nil
	}
	r.cpu = cpuTime(m.backend.PID()) - cpuBefore
	r.calls, err = m.takeCalls(ctx)
	return r, err
}

// takeCalls asks the backend how many calls of each kind its rooms have made to the store since the last takeCalls, and resets the counts.
func (m *match) takeCalls(ctx context.Context) (calls map[string]int, err error) {
	body, err := subprocess.Get(ctx, m.backend.ReadyLine()+"/calls")
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(body, &calls)
	return calls, err
}

func playFor(d time.Duration) func(*match, context.Context) error {
	return func(_ *match, ctx context.Context) error {
		chans.Sleep(ctx, d)
		return context.Cause(ctx)
	}
}

// stallStore tells the backend to stall its store, and lets the game go on for the stall and one more sendInterval, in which the commits
// catch up.
func (m *match) stallStore(ctx context.Context) error {
	if _, err := subprocess.Get(ctx, m.backend.ReadyLine()+"/stall"); err != nil {
		return err
	}
	return playFor(millis(m.game.StallMs)+sendInterval)(m, ctx)
}

func (m *match) killBackend(ctx context.Context) error {
	return m.killInARow(ctx, 1, sendInterval) // so that every player has sent since the kill
}

// replaceBackend starts a spare backend, kills the current one, and waits until all players get ticks from the spare. The measured time
// restarts at the kill. The spare starts only just before the kill, so that all rooms are on the backend that dies.
func (m *match) replaceBackend(ctx context.Context) (err error) {
	m.spare, err = m.startBackend(ctx)
	if err != nil {
		return err
	}
	m.from = kill(m.backend)
	m.backend = m.spare
	return m.awaitTicks(ctx)
}

// awaitTicks waits until each player has received a new tick from the current backend. It fails if one takes longer than setupTimeout.
func (m *match) awaitTicks(ctx context.Context) error {
	since := time.Now()
	return m.await(ctx, func(g *gamer) error {
		if int(g.tick.Backend) != m.backend.PID() || g.arrivals[len(g.arrivals)-1].Before(since) {
			return errors.New("a player receives no ticks")
		}
		return nil
	})
}

func (m *match) checkCounts(ctx context.Context) error {
	if err := m.awaitTicks(ctx); err != nil {
		return err
	}
	if m.spare != nil && m.game.Store == noStore { // the counts have died with the backend
		return nil
	}
	return m.await(ctx, (*gamer).checkCount)
}

// await retries check for each player, under the player's lock, until it passes. It fails if one player takes longer than setupTimeout.
func (m *match) await(ctx context.Context, check func(*gamer) error) error {
	for _, g := range m.gamers {
		err := retry(ctx, setupTimeout, func() error {
			g.mu.Lock()
			defer g.mu.Unlock()
			return check(g)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addTimes adds the tick and acknowledgement times that the players have recorded to r, and computes r's tick rate. It fails if no message
// was due in the measured time.
func (m *match) addTimes(r *matchResult) error {
	for _, g := range m.gamers {
		gaps, acks := g.timesBetween(m.from, m.from.Add(r.duration))
		r.gaps = append(r.gaps, gaps...)
		r.acks = append(r.acks, acks...)
		r.ticks = append(r.ticks, g.ticksSince(m.from, r.duration))
	}
	if len(r.acks) == 0 {
		return errors.New("no message was sent in the time that was measured; raise --duration")
	}

	var covered time.Duration
	for _, gap := range r.gaps {
		covered += gap
	}
	r.ticksPerSecond = float64(len(r.gaps)) / covered.Seconds()
	return nil
}

func roomName(i int) string { return fmt.Sprint("match-", i) }

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
