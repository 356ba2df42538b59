package moves

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// A node starts at most maxStarts returns in each returnInterval, and has at most maxReturns on their way.
	returnInterval = 500 * time.Millisecond
	maxStarts      = 40
	maxReturns     = 100
	// busyDelay is the time between the attempts of a room that has not paused for them.
	busyDelay = 3 * time.Second
	// A room that may have paused waits for firstDelay until its next attempt, and twice as long after each further one.
	firstDelay = 5 * time.Second
	maxDelay   = 10 * time.Minute
)

// errNotNow marks an attempt that has ended before the room paused.
var errNotNow = errors.New("the room has not moved yet")

// exile is a room that runs outside its named home.
type exile struct {
	room.Key
	epoch wire.Epoch
	home  string
}

func (e exile) region() appRegion { return appRegion{e.App, e.home} }

// host is a node as its homecoming sees it.
type host interface {
	// exiles returns the rooms of the node's backends that are away and can be saved, the most urgent first.
	exiles() []exile
	// healthy returns the backends of a region that want rooms.
	healthy(appRegion) []attachment
	// target returns one of the backends among that may take the room, or 0. arriving counts the rooms on their way to each.
	target(e exile, among []wire.BackendID, arriving map[wire.BackendID]int) wire.BackendID
	// move assigns a room to a target. It then returns a function that waits until the target has loaded the room.
	move(ctx context.Context, e exile, to wire.BackendID) (awaitLoad func() error, err error)
}

// A homecoming returns the rooms of one node's backends to their named homes.
type homecoming struct {
	host    host
	log     *slog.Logger
	workers sync.WaitGroup

	mu       sync.Mutex
	regions  map[appRegion]*homeRegion
	attempts map[room.Key]attempt
	moving   map[room.Key]wire.BackendID
}

// attempt is a room's last return. It outlives a success, because the room may be sent away again at once.
type attempt struct {
	delay time.Duration
	next  time.Time
	err   error
}

func newHomecoming(h host, log *slog.Logger) *homecoming {
	return &homecoming{
		host: h, log: log,
		regions: map[appRegion]*homeRegion{}, attempts: map[room.Key]attempt{}, moving: map[room.Key]wire.BackendID{},
	}
}

// step starts the returns that are due. Its caller repeats it in each returnInterval, and waits for h.workers in the end.
func (h *homecoming) step(ctx context.Context) {
	exiles := h.host.exiles()
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.attempts, func(_ room.Key, a attempt) bool { return time.Since(a.next) > max(a.delay, time.Minute) })
	h.watchRegions(exiles)
	arriving := map[wire.BackendID]int{}
	for _, to := range h.moving {
		arriving[to]++
	}
	limit := min(len(h.moving)+maxStarts, maxReturns)
	for _, e := range exiles {
		region := h.regions[e.region()]
		if len(h.moving) >= limit || !region.takesRoom() || h.moving[e.Key] != 0 || time.Now().Before(h.attempts[e.Key].next) {
			continue
		}
		to := h.host.target(e, region.steady, arriving)
		if to == 0 {
			continue
		}
		arriving[to]++
		h.moving[e.Key] = to
		region.moving++
		h.workers.Go(func() { h.bringHome(ctx, e, to) })
	}
}

// watchRegions updates the homes of the exiles, and the regions that had some lately.
func (h *homecoming) watchRegions(exiles []exile) {
	for _, e := range exiles {
		if h.regions[e.region()] == nil {
			h.regions[e.region()] = newHomeRegion(h.log.With("app", e.App.String(), "region", e.home))
		}
		h.regions[e.region()].neededAt = time.Now()
	}
	maps.DeleteFunc(h.regions, func(_ appRegion, r *homeRegion) bool { return r.isForgotten() })
	for key, r := range h.regions {
		r.observe(h.host.healthy(key))
	}
}

// bringHome runs on its own goroutine.
func (h *homecoming) bringHome(ctx context.Context, e exile, to wire.BackendID) {
	awaitLoad, err := h.host.move(ctx, e, to)
	hasMoved := err == nil
	if hasMoved {
		err = awaitLoad()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.moving, e.Key)
	region := h.regions[e.region()]
	region.moving--
	if ctx.Err() != nil {
		return
	}
	if hasMoved {
		region.noteArrival(to, err)
	}
	delay := h.attempts[e.Key].delay
	if errors.Is(err, errNotNow) {
		h.attempts[e.Key] = attempt{delay: delay, next: time.Now().Add(busyDelay), err: err}
		return
	}
	delay = min(max(firstDelay, 2*delay), maxDelay)
	h.attempts[e.Key] = attempt{delay: delay, next: time.Now().Add(delay), err: err}
	log := region.log.With("room", e.ID.String(), "backend", uint64(to))
	if err != nil {
		log.Warn("a room failed to return to its home", "retry", delay, "err", err)
		return
	}
	log.Info("a room returned to its home")
}

// lastFailure returns why a room's recent attempt has failed, or nil.
func (h *homecoming) lastFailure(key room.Key) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.attempts[key].err
}
