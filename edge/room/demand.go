package room

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// maxPlacements is the maximum number of concurrent placements per app. The limit keeps one app's failover from delaying
// other apps.
const maxPlacements = 64

// RejectionMemory is how long Demand.Rejected stays set after a wait for a backend has failed. It outlasts the polling interval of an
// autoscaler, which would miss most waits of a few seconds.
const RejectionMemory = 2 * time.Minute

// Demand counts the rooms, sessions and creates that wait for a backend of one app, and says whether a wait has recently failed. Nodes
// exchange it as JSON.
type Demand struct {
	Rooms    int  `json:"rooms,omitempty"`    // rooms that have clients and no backend
	Sessions int  `json:"sessions,omitempty"` // the sessions and joins of those rooms
	Creates  int  `json:"creates,omitempty"`
	Rejected bool `json:"rejected,omitempty"` // a wait has ended without a backend within RejectionMemory
}

// A Subscriber is notified when the backends of an app change.
type Subscriber interface {
	// BackendsChanged is called after a backend of the app attaches, detaches, moves or is marked as gone.
	BackendsChanged()
}

// waitingRoom is the interface by which Demand tells a Subscriber that is a room from one that is a create. Its method reports whether the
// room waits for a backend, and with how many players.
type waitingRoom interface {
	playersWithoutBackend() (n int, waits bool)
}

// Waiters knows the rooms and creates that wait for a backend, and the apps whose clients have waited in vain. It is safe for
// concurrent use.
type Waiters struct {
	isApp      func(wire.AppID) bool // whether the table has the app; never changes
	rejections rejections

	mu    sync.Mutex
	byApp map[wire.AppID]*waitList // has an entry only while the app has a subscriber
}

type waitList struct {
	subscribers map[Subscriber]struct{}
	placements  chan struct{} // semaphore that enforces maxPlacements
}

func (w *Waiters) init(isApp func(wire.AppID) bool) {
	w.isApp = isApp
	w.byApp = make(map[wire.AppID]*waitList)
}

// Subscribe registers s for changes to the app's backends.
func (w *Waiters) Subscribe(app wire.AppID, s Subscriber) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byApp[app] == nil {
		w.byApp[app] = &waitList{make(map[Subscriber]struct{}), make(chan struct{}, maxPlacements)}
	}
	w.byApp[app].subscribers[s] = struct{}{}
}

// Unsubscribe stops notifying s. The caller must have subscribed s to the app.
func (w *Waiters) Unsubscribe(app wire.AppID, s Subscriber) {
	w.mu.Lock()
	defer w.mu.Unlock()
	subscribers := w.byApp[app].subscribers
	delete(subscribers, s)
	if len(subscribers) == 0 {
		delete(w.byApp, app)
	}
}

// Subscribers returns a snapshot of the app's subscribers.
func (w *Waiters) Subscribers(app wire.AppID) []Subscriber {
	w.mu.Lock()
	defer w.mu.Unlock()
	if list := w.byApp[app]; list != nil {
		return slices.Collect(maps.Keys(list.subscribers))
	}
	return nil
}

// placementSlots returns the semaphore that limits an app's concurrent placements. The app must have a subscriber.
func (w *Waiters) placementSlots(app wire.AppID) chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.byApp[app].placements
}

// NoteRejection records that a join, session or create of the app has just given up waiting for a backend. Demand.Rejected then stays set
// for RejectionMemory. It ignores an app that the table does not have.
func (w *Waiters) NoteRejection(app wire.AppID) {
	if w.isApp(app) { // the table bounds the map
		w.rejections.add(app)
	}
}

// Demand counts the rooms, sessions and creates that wait for a backend on this node, by app, and marks the apps with a recent rejection.
// It leaves out apps that have neither. The caller must not hold a room's lock.
func (w *Waiters) Demand() map[wire.AppID]Demand {
	all := make(map[wire.AppID]Demand)
	for _, app := range w.rejections.recent() {
		all[app] = Demand{Rejected: true}
	}

	w.mu.Lock()
	apps := slices.Collect(maps.Keys(w.byApp))
	w.mu.Unlock()

	for _, app := range apps {
		d := all[app]
		for _, s := range w.Subscribers(app) {
			if r, isRoom := s.(waitingRoom); !isRoom {
				d.Creates++
			} else if n, waits := r.playersWithoutBackend(); waits {
				d.Rooms++
				d.Sessions += n
			}
		}
		if d != (Demand{}) {
			all[app] = d
		}
	}
	return all
}

var _ waitingRoom = (*Room)(nil)

// rejections remembers when each app last lost a client for lack of a backend.
type rejections struct {
	mu   sync.Mutex
	last map[wire.AppID]time.Time
}

func (r *rejections) add(app wire.AppID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = make(map[wire.AppID]time.Time)
	}
	r.last[app] = time.Now()
}

// recent returns the apps with a rejection within RejectionMemory, and forgets the others.
func (r *rejections) recent() []wire.AppID {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.last, func(_ wire.AppID, at time.Time) bool { return time.Since(at) >= RejectionMemory })
	return slices.Collect(maps.Keys(r.last))
}
