// Package stores recognizes an app's store under a new ID, which a backend writes if it finds the file store/id deleted. It also
// makes backends without rooms check their store while another backend of the app has rooms and is unhealthy.
//
// Each node looks after the backends whose tunnels it has. [Watcher.Run] owns the package's goroutines.
package stores

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	interval = 250 * time.Millisecond
	// answerTimeout is how long a node waits for a backend to list its stored rooms before it asks again. A late answer still counts.
	answerTimeout = 10 * time.Second
)

// Watcher watches the stores of this node's backends, and makes one with a new ID the store of its app. It does so only if no backend
// serves the old ID, and, unless AdoptsAny is set, only if the store contains the app's rooms or is the app's former store.
type Watcher struct {
	Cluster *cluster.Node
	Router  *edge.Router
	Log     *slog.Logger
	// AdoptsAny makes the Watcher adopt a store even if it lacks the app's rooms.
	AdoptsAny bool

	// examined is the set of backends that were asked whether their store has the app's rooms, so that each is asked only once. A backend
	// leaves the set when the app's own store is served again, or when the question must be retried.
	examined sync.Map
	// replacements maps each app to the last replacement of its store, so that a rollback is recognized.
	replacements sync.Map
	running      sync.WaitGroup
}

// Run checks the node's backends at each interval, until ctx ends. If no backend serves an app's store, it examines the other stores of the
// app's backends, and may adopt one. While a backend with rooms is unhealthy, it makes the app's backends check their store. It also drops
// the replacements of deleted apps.
func (w *Watcher) Run(ctx context.Context) error {
	defer w.running.Wait()
	for tick := time.Tick(interval); chans.Wait(ctx, tick); {
		w.sweep(ctx)
		w.forgetDeletedApps()
	}
	return nil
}

func (w *Watcher) sweep(ctx context.Context) {
	table := w.Cluster.Table()
	apps := map[wire.AppID]appState{}
	successors := map[any]bool{}

	for _, id := range table.BackendsAt(w.Cluster.LeaseID()) {
		b, _ := table.Backend(id)
		t := w.Router.Owner().Tunnel(id)
		if t == nil || b.Store == 0 {
			continue
		}

		if _, known := apps[b.App]; !known {
			app, _ := table.App(b.App)
			apps[b.App] = stateOf(app.Store, w.Cluster.Loads.Candidates(b.App))
		}
		app := apps[b.App]
		if app.givesWay { // if the store fails for all, this backend must not look like a way out
			// An empty list asks the backend to check the health of its store.
			t.Conn.FindRooms(nil)
		}
		if app.lacksStore && b.Store != app.store && !b.Draining {
			successors[id] = true
			w.examineOnce(ctx, b, t.Conn)
		}
	}

	for id := range w.examined.Range {
		if !successors[id] {
			w.examined.Delete(id)
		}
	}
}

// appState holds an app's store ID, whether no live backend serves that store, and whether a backend with rooms is unhealthy.
type appState struct {
	store      wire.StoreID
	lacksStore bool // no backend can serve the rooms in the app's store
	givesWay   bool // a backend with rooms is unhealthy
}

func stateOf(store wire.StoreID, backends []placement.Candidate) appState {
	servesStore := func(c placement.Candidate) bool {
		return c.Store == store && !c.Draining && c.ReportedLoad != wire.LoadFailed
	}
	givesWay := func(c placement.Candidate) bool { return c.Rows > 0 && c.ReportedLoad >= wire.LoadDegraded }
	return appState{store, store != 0 && !slices.ContainsFunc(backends, servesStore), slices.ContainsFunc(backends, givesWay)}
}

func (w *Watcher) examineOnce(ctx context.Context, b placement.Backend, conn tunnel.Tunnel) {
	load, _, _ := w.Cluster.Loads.Of(b.ID)
	if load >= wire.LoadDegraded {
		return
	}
	if _, begun := w.examined.LoadOrStore(b.ID, true); begun {
		return
	}

	w.running.Go(func() {
		if !w.examine(ctx, b, conn) {
			w.examined.Delete(b.ID)
		}
	})
}

// examine asks a backend whether its store has the app's last stored rooms, and makes it the app's store if so. If the app's former store
// is back, or AdoptsAny is set, it adopts the store without asking. It returns false if it must be retried, because the adoption has failed
// or no answer came within answerTimeout.
func (w *Watcher) examine(ctx context.Context, b placement.Backend, conn tunnel.Tunnel) bool {
	app, _ := w.Cluster.Table().App(b.App)
	if w.replacementOf(b.App) == (replacement{App: b.App, Former: b.Store, By: app.Store}) {
		return w.adopt(ctx, b, 0, "the app's former store is back, so the one that replaced it was a copy; the app returns to the former one")
	}
	if w.AdoptsAny {
		return w.adopt(ctx, b, 0, "no backend has the app's former store, so the app now uses this backend's; rooms that it lacks start empty")
	}

	var asked []tunnel.StoredRoom
	for _, room := range w.Cluster.Table().LastStoredRooms(b.App, wire.MaxFindRooms) {
		asked = append(asked, tunnel.StoredRoom(room))
	}
	if len(asked) == 0 {
		return true
	}

	conn.FindRooms(asked)
	select {
	case found := <-conn.FoundRooms():
		if !isSameStore(asked, found, w.Cluster.Table().Generation()) {
			return true
		}
		return w.adopt(ctx, b, app.Store, "a backend's store has a new ID but the app's rooms, so the app goes on with it")
	case <-time.After(answerTimeout):
	case <-ctx.Done():
	}
	return false
}

// adopt makes a backend's store the store of its app, logs message as a warning, and tells all nodes about the replacement. It does nothing
// if a backend serves the app's store again. It returns false if it must be retried. former is the store whose return may undo the
// adoption, or 0.
func (w *Watcher) adopt(ctx context.Context, b placement.Backend, former wire.StoreID, message string) bool {
	app, _ := w.Cluster.Table().App(b.App)
	if !stateOf(app.Store, w.Cluster.Loads.Candidates(b.App)).lacksStore { // the right store has returned meanwhile
		return true
	}

	if err := w.Cluster.AdoptStore(ctx, b.App, b.ID); err != nil {
		return false
	}
	w.Log.Warn(message, "app", b.App.String(), "backend", uint64(b.ID))
	w.announce(ctx, replacement{App: b.App, Former: former, By: b.Store})
	return true
}

// isSameStore reports whether a store is the app's, given the rooms that it was asked for, with their epochs from the table, and those that
// it has found. Either one room has exactly the asked epoch, or more than half were asked without an epoch, and found with one of this
// cluster's generation.
func isSameStore(asked, found []tunnel.StoredRoom, generation uint32) bool {
	present := 0
	for _, room := range asked {
		i := slices.IndexFunc(found, func(r tunnel.StoredRoom) bool { return r.Room == room.Room && r.Epoch != 0 })
		switch {
		case i < 0:
		case room.Epoch == found[i].Epoch:
			// A room that is stored with the expected epoch proves that this is the app's store, because only one backend gets an epoch.
			return true
		case room.Epoch == 0 && found[i].Epoch.Generation() == generation:
			// If no epoch is expected, count the room only if it was stored under this cluster's generation. The store of another
			// cluster may have all the same names.
			present++
		}
	}

	// No epoch has matched. Accept the store only if more than half of the asked rooms have no expected epoch, and are stored under this
	// cluster's generation. A store that was once deployed by mistake may have a few such rooms.
	return 2*present > len(asked)
}
