package sdktest

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/internal/stepping"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

// grace is the shortest possible grace period, after which a node gives a crashed backend's rooms away.
const grace = 200 * time.Millisecond

// backend is one run of a test's backend, from its start to its crash. It intercepts a real backend's connection to its node, its store
// and its handlers, so only ticks and posts need a hook in the SDK.
type backend struct {
	journal  *journal
	markers  *markers
	handlers sdk.Handlers // as the test has passed them
	written  *writtenRooms
	regions  *playerRegions
	posts    *postLog
	hurry    stepping.HurryPosts // set before the backend attaches
	store    store.Bucket        // nil without one; it outlasts the crash
	relay    *relay
	stop     context.CancelFunc
	crashed  atomic.Bool

	// Guarded by the journal's lock.
	attached  bool
	stopped   bool
	err       error                 // why the backend has stopped
	passed    int                   // how often the relay has passed data to the node; heartbeats keep it rising
	connected map[*sdk.Session]bool // the sessions that the handlers know to be connected
	visits    map[string]*visit
	alarmRuns []*sdk.Room        // the rooms whose handler Alarm has ended, once for each run
	lostRooms []*sdk.Room        // the rooms that the crash has ended, for which dispose calls Gone
	goneRooms map[*sdk.Room]bool // the rooms whose handler Gone has ended
	loops     map[*sdk.Room]gameLoops
}

func newBackend(a *App, handlers sdk.Handlers) *backend {
	return &backend{
		journal: a.journal, markers: a.markers, written: &a.written, regions: &a.regions, posts: &a.posts, handlers: handlers,
		connected: map[*sdk.Session]bool{}, visits: map[string]*visit{}, goneRooms: map[*sdk.Room]bool{}, loops: map[*sdk.Room]gameLoops{},
	}
}

func (b *backend) start(node string, cfg sdk.BackendConfig, manualTicks bool) error {
	j := b.journal
	relay, err := startRelay(node, b.regions, func() { j.update(func() { b.passed++ }) })
	if err != nil {
		return err
	}
	b.relay = relay

	running, err := sdk.NewBackend(b.configure(cfg), b.observedHandlers())
	if err != nil {
		relay.cut()
		relay.Close()
		return err
	}
	b.store = cfg.Store

	ctx, stop := context.WithCancel(context.Background())
	b.stop = stop
	ctx = stepping.WithHurry(ctx, &b.hurry)
	ctx = stepping.WithPostWatcher(ctx, b.posts.add)
	if manualTicks {
		ctx = stepping.WithDriver(ctx, b.takeOverLoop)
	}

	go func() {
		err := running.Run(ctx)
		j.update(func() { b.stopped, b.err = true, err })
	}()
	return nil
}

func (b *backend) configure(cfg sdk.BackendConfig) sdk.BackendConfig {
	// The backend must know no way to the node but the relay, because a crash is simulated by cutting the relay.
	cfg.Addrs = []string{b.relay.Addr().String()}
	cfg.FixedAddrs = true
	cfg.Plain = true
	cfg.Grace = grace
	cfg.StayAtNode = true
	if cfg.Store != nil {
		cfg.Store = bucketUntilCrash{cfg.Store, &b.crashed, b.written}
	}

	onAttached, onDetached := cfg.OnAttached, cfg.OnDetached
	cfg.OnAttached = func(addr string) {
		if onAttached != nil {
			onAttached(addr)
		}
		b.journal.update(func() { b.attached = true })
	}
	cfg.OnDetached = func(err error) {
		if onDetached != nil && !b.crashed.Load() {
			onDetached(err)
		}
		b.journal.update(func() { b.attached = false })
	}

	if cfg.Log == nil {
		cfg.Log = slog.New(slog.NewTextHandler(writerFunc(b.log), &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	return cfg
}

func (b *backend) log(line []byte) (int, error) {
	if !b.crashed.Load() {
		_, withoutTime, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
		b.journal.log(withoutTime)
	}
	return len(line), nil
}

// connections returns how many sessions of a user are connected. The caller holds the journal's lock.
func (b *backend) connections(user string) (n int) {
	for s := range b.connected {
		if s.User() == user {
			n++
		}
	}
	return n
}

// flush waits until the relay has passed the node all that the finished handlers have sent, or ends the test after its timeout. The node
// would otherwise blame those handlers for repeated crashes, and refuse their players. flush waits for two writes of the relay, because the
// first one may have begun before this call.
func (b *backend) flush() {
	b.journal.t.Helper()
	var target int
	b.journal.update(func() { target = b.passed + 2 })
	b.journal.until("the backend's heartbeat", func() bool { return b.passed >= target })
}

// crash cuts the backend off from its node, its store and its handlers. It waits, up to the test's timeout, until the backend has noticed
// the end of its tunnel, and then cancels its context.
func (b *backend) crash() {
	b.relay.cut()
	b.crashed.Store(true)
	// Wait for the detach, because a backend that still considers its tunnel open would spend seconds on an orderly stop.
	b.journal.wait(b.journal.deadline(), func() bool { return !b.attached })
	b.stop()
}

// dispose waits until a crashed backend has stopped, or fails the test, and closes its relay. It calls Gone for the rooms that the crash
// has ended, so that Gone can stop the goroutines that the end of a real process would have stopped.
func (b *backend) dispose() {
	j := b.journal
	j.t.Helper()
	defer b.relay.Close()
	if !j.wait(j.deadline(), func() bool { return b.stopped }) {
		j.t.Errorf("sdktest: a handler still runs %v after the test's end", j.timeout)
		return
	}
	for _, r := range b.lostRooms {
		b.callGone(r)
	}
}

func (b *backend) callGone(r *sdk.Room) {
	b.journal.update(func() { maps.DeleteFunc(b.connected, func(s *sdk.Session, _ bool) bool { return s.Room() == r }) })
	defer b.journal.update(func() { b.goneRooms[r] = true })
	defer func() {
		if value := recover(); value != nil {
			b.journal.handlerFailed(r, sdk.Failure{Handler: "Gone", Err: fmt.Errorf("%v", value), Stack: debug.Stack()})
		}
	}()
	if b.handlersOf(r).Gone != nil {
		b.handlersOf(r).Gone(r)
	}
}
