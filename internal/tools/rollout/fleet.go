package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/admin"
)

// defaultCapacity is the number of rooms that placement assumes for a backend without a capacity.
const defaultCapacity = 1000

// fleet knows a rollout's old and new backends, and chooses the target of each move. It is safe for concurrent use.
type fleet struct {
	// These fields describe the start of the rollout, and never change.
	new        []admin.Backend // not empty
	version    string          // that has selected the new backends, if any
	wasServing bool            // the new backends were open, and any old ones on standby

	switched atomic.Bool // the rollout has made the switch

	mu        sync.Mutex                        // guards the fields below
	old       []admin.Backend                   // as each was first listed; only grows
	can       map[uint64]admin.BackendAbilities // lacks the old backends that are down
	oldFailed bool                              // an old backend has gone down or restarted
	chosen    map[uint64]int                    // how often each backend has been chosen
}

// findFleet splits an app's backends into the new ones, which cfg selects, and the old ones, and sets c.app to that app. It fails unless
// rooms can move among them with their state, and warns of new backends that cannot check rooms and of regions without a new backend.
func findFleet(ctx context.Context, c *cluster, cfg Config) (*fleet, error) {
	all, err := c.api.Backends(ctx, c.app)
	if err != nil {
		return nil, err
	}

	f := &fleet{version: cfg.Version, can: map[uint64]admin.BackendAbilities{}, chosen: map[uint64]int{}}
	f.new, err = selectNew(all, cfg)
	if err != nil {
		return nil, err
	}
	c.app = f.new[0].App
	f.old = slices.DeleteFunc(all, func(b admin.Backend) bool { return b.App != c.app || hasID(f.new, b.ID) || isBystander(b) })
	f.wasServing = len(onlyOpen(f.new)) > 0 && !slices.ContainsFunc(f.old, func(b admin.Backend) bool { return !b.Standby })

	if err := f.askNew(ctx, c); err != nil {
		return nil, err
	}
	(&prober{cluster: c, fleet: f, progress: cfg.Progress}).probeAll(ctx)
	if err := cmp.Or(ctx.Err(), f.checkStores()); err != nil {
		return nil, err
	}
	f.warn(cfg.Progress)
	return f, nil
}

// isBystander reports whether a backend can neither give nor take a room.
func isBystander(b admin.Backend) bool { return b.OtherStore && b.Rooms == 0 }

func selectNew(all []admin.Backend, cfg Config) (selected []admin.Backend, err error) {
	for _, text := range cfg.Backends {
		if !slices.ContainsFunc(all, func(b admin.Backend) bool { return isCalled(b, text) }) {
			return nil, fmt.Errorf("backend %.64q not found; see 'trunkline backends'", text)
		}
	}
	for _, b := range all {
		isNamed := slices.ContainsFunc(cfg.Backends, func(text string) bool { return isCalled(b, text) })
		if isNamed || len(cfg.Backends) == 0 && b.Version == cfg.Version {
			selected = append(selected, b)
		}
	}

	if len(selected) == 0 {
		return nil, fmt.Errorf("no backend has version %.64q; see 'trunkline backends'", cfg.Version)
	}
	if slices.ContainsFunc(selected, func(b admin.Backend) bool { return b.App != selected[0].App }) {
		return nil, errors.New("the new backends belong to several apps; select one with --app")
	}
	return selected, nil
}

func isCalled(b admin.Backend, text string) bool {
	return b.BackendName == text || fmt.Sprint(b.ID) == text
}

func hasID(backends []admin.Backend, id uint64) bool {
	return slices.ContainsFunc(backends, func(b admin.Backend) bool { return b.ID == id })
}

func hasName(backends []admin.Backend, name string) bool {
	return slices.ContainsFunc(backends, func(b admin.Backend) bool { return b.BackendName == name })
}

func namesOf(backends []admin.Backend) (names []string) {
	for _, b := range backends {
		names = append(names, b.BackendName)
	}
	return names
}

// askNew records what each new backend supports.
func (f *fleet) askNew(ctx context.Context, c *cluster) error {
	for _, b := range f.new {
		can, err := c.abilities(ctx, b)
		if isNotFound(err) {
			return fmt.Errorf("check backend %q: it has just ended; retry", b.BackendName)
		}
		if err != nil {
			return err
		}
		f.setAbilities(b.ID, can)
	}
	return nil
}

// checkStores fails unless all backends that respond can save their rooms to the app's store. That includes the new ones, because rooms
// must be able to come back.
func (f *fleet) checkStores() error {
	f.mu.Lock()
	defer f.mu.Unlock()

	first := f.new[0]
	for _, b := range slices.Concat(f.old, f.new) {
		switch can, responds := f.can[b.ID]; {
		case len(f.old) == 0 || !responds: // no room moves
		case !can.Saves:
			return fmt.Errorf("backend %q cannot save its rooms, so they would lose their state; a rollout needs an SDK backend with a save handler",
				b.BackendName)
		case f.can[first.ID].Saves && can.Store != f.can[first.ID].Store:
			return fmt.Errorf("the backends %q and %q do not share a store, so the rooms would lose their state; give both the same store",
				b.BackendName, first.BackendName)
		}
	}

	for _, b := range f.new {
		if b.OtherStore {
			return fmt.Errorf("backend %q gets no room, because of its store (%s); correct that, or run 'trunkline apps adopt-store %d'",
				b.BackendName, cmp.Or(b.StoreProblem, admin.StoreOther), b.ID)
		}
	}
	return nil
}

// addNewcomers adds the old backends that have connected since the start. An unknown name counts too, because its backend may have been
// restarting at the start, unless it is prepared for another rollout.
func (f *fleet) addNewcomers(live []admin.Backend) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range live {
		hasNewVersion := f.version != "" && b.Version == f.version
		if hasID(f.old, b.ID) || hasID(f.new, b.ID) || hasNewVersion || isBystander(b) {
			continue
		}
		isStranger := !b.Draining && !hasName(f.new, b.BackendName)
		if isStranger || hasName(f.old, b.BackendName) {
			f.old = append(f.old, b)
			f.oldFailed = true
		}
	}
}

// listOld returns the old backends, in the order in which the rollout has found them. The caller must not change the slice.
func (f *fleet) listOld() []admin.Backend {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clip(f.old)
}

func (f *fleet) hasOld() bool { return len(f.listOld()) > 0 }

func (f *fleet) hasOldFailed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.oldFailed
}

// noteOutage records that an old backend is down, so that it is asked for no checks.
func (f *fleet) noteOutage(backend uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.can, backend)
	f.oldFailed = true
}

func (f *fleet) abilities(backend uint64) admin.BackendAbilities {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.can[backend]
}

func (f *fleet) setAbilities(backend uint64, can admin.BackendAbilities) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.can[backend] = can
}

func (f *fleet) warn(progress func(string)) {
	for _, b := range f.new {
		if f.hasOld() && !f.abilities(b.ID).Checks {
			progress(fmt.Sprintf("warning: backend %q does not support checks, so only the failures that it reports are noticed; upgrade its SDK",
				b.BackendName))
		}
	}
	for _, b := range f.listOld() {
		if !slices.ContainsFunc(f.new, func(n admin.Backend) bool { return n.Region == b.Region }) {
			progress(fmt.Sprintf("warning: no new backend is in the region of backend %q, so its rooms go to another region", b.BackendName))
		}
	}
}

// serving returns the old backends that take rooms during the rollout and after its failure: those that were not draining at its start,
// or all of them if each one was.
func (f *fleet) serving() []admin.Backend {
	open := onlyOpen(f.listOld())
	if len(open) == 0 {
		return f.listOld()
	}
	return open
}

// witnesses returns the old backends that can tell whether a room was already failing before the rollout. Unless they are serving, it omits
// those that are on standby, or drained and empty, which may be left over from a failed release.
func (f *fleet) witnesses() []admin.Backend {
	serving := f.serving()
	return slices.DeleteFunc(slices.Clone(f.listOld()), func(b admin.Backend) bool { return (b.Rooms == 0 || b.Standby) && !hasID(serving, b.ID) })
}

// leftovers returns the old backends that are on standby and no witnesses.
func (f *fleet) leftovers() []admin.Backend {
	return slices.DeleteFunc(slices.Clone(f.listOld()), func(b admin.Backend) bool { return !b.Standby || f.isWitness(b.ID, b.BackendName) })
}

func (f *fleet) isWitness(id uint64, name string) bool {
	return f.isOld(id, name) && hasName(f.witnesses(), name)
}

// isOld reports whether a backend is one of the old ones, even if it has since restarted under the same name.
func (f *fleet) isOld(id uint64, name string) bool {
	return !hasID(f.new, id) && hasName(f.listOld(), name)
}

// isNew reports whether a backend is one of the new ones, even if it has since restarted under the same name.
func (f *fleet) isNew(id uint64, name string) bool { return !f.isOld(id, name) && hasName(f.new, name) }

func (f *fleet) hasOnOld(room admin.Room) bool {
	return isPlaced(room) && f.isOld(room.Backend, room.BackendName)
}

func (f *fleet) hasOnNew(room admin.Room) bool { return isPlaced(room) && hasID(f.new, room.Backend) }

func (f *fleet) oldAmong(backends []admin.Backend) []admin.Backend {
	return slices.DeleteFunc(slices.Clone(backends), func(b admin.Backend) bool { return !f.isOld(b.ID, b.BackendName) })
}

func (f *fleet) newAmong(backends []admin.Backend) []admin.Backend {
	return slices.DeleteFunc(slices.Clone(backends), func(b admin.Backend) bool { return !f.isNew(b.ID, b.BackendName) })
}

// checkers filters backends down to the ones that are up, and whose SDK answers checks.
func (f *fleet) checkers(backends []admin.Backend) []admin.Backend {
	return slices.DeleteFunc(slices.Clone(backends), func(b admin.Backend) bool { return !f.abilities(b.ID).Checks })
}

func (f *fleet) needsOldVersion(room admin.Room) bool { return len(withVersionFor(room, f.new)) == 0 }

// dropsVersion reports whether an old backend has a version that no new one has.
func (f *fleet) dropsVersion() bool {
	return slices.ContainsFunc(f.listOld(), func(b admin.Backend) bool { return f.needsOldVersion(admin.Room{RequiredVersion: b.Version}) })
}

// isNeededFor reports whether the old backend b must stay for a room that requires a version that no new backend has. That is so if the
// room runs on b, or if it runs nowhere and b has that version and is not draining. For any other room, it returns false.
func (f *fleet) isNeededFor(b admin.Backend, room admin.Room) bool {
	if !f.needsOldVersion(room) {
		return false
	}
	if isPlaced(room) {
		return room.Backend == b.ID
	}
	return room.RequiredVersion == b.Version && !b.Draining
}

func (f *fleet) mayMove(room admin.Room) bool { return f.hasOnOld(room) && !f.needsOldVersion(room) }

func withVersionFor(room admin.Room, backends []admin.Backend) []admin.Backend {
	return slices.DeleteFunc(slices.Clone(backends), func(b admin.Backend) bool {
		return room.RequiredVersion != "" && b.Version != room.RequiredVersion
	})
}

// choose returns the target for a room's move. If the room requires a version, only backends with that version fit. It prefers those in the
// room's home region, and then in its present one, and picks the emptiest relative to capacity. Each choice counts as one more room on that
// backend. found is false if no backend fits.
func (f *fleet) choose(room admin.Room, backends []admin.Backend) (to admin.Backend, found bool) {
	backends = withVersionFor(room, backends)
	if len(backends) == 0 {
		return to, false
	}

	for _, region := range []string{room.Home.Region, room.Region} {
		near := slices.DeleteFunc(slices.Clone(backends), func(b admin.Backend) bool { return b.Region != region })
		if len(near) > 0 {
			backends = near
			break
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	fullness := func(b admin.Backend) float64 {
		return float64(b.Rooms+f.chosen[b.ID]+1) / float64(cmp.Or(b.Capacity, defaultCapacity))
	}
	to = slices.MinFunc(backends, func(a, b admin.Backend) int { return cmp.Compare(fullness(a), fullness(b)) })
	f.chosen[to.ID]++
	return to, true
}
