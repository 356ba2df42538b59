//go:build e2e

package cluster

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

const failedStoreLimit = 10 * time.Second

// backendVersions gives version 2 a backend in each language, and version 1 no second one.
var backendVersions = map[string]string{"b1": "1", "b2": "2", "b3": "2"}

var crashingHandlers = []string{"message", "alarm", "request", "join", "load"}

// injectAppFaults adds a failing store and crashing rooms to the random faults. Every other run has one of these alone, because
// only then do the limits hold for the time of a move and for the number of crashes.
func injectAppFaults(r *rig) {
	r.affectAll()
	switch turn := r.run / 2 % (len(crashingHandlers) + 1); {
	case r.run%2 == 1:
		r.injectFaults(r.appFaults())
	case turn == 0:
		victim := r.busiestBackend()
		r.logFault("fail store alone (" + victim + ")")
		repair := r.failStore(victim)
		r.timed("rooms leave a failed store", failedStoreLimit, func() { r.waitMoved(victim) })
		repair()
	default:
		r.logFault("crash in " + crashingHandlers[turn-1] + " alone")
		before := r.count("crashed")
		r.crashBackends(crashingHandlers[turn-1])()
		r.waitRecovered()
		if crashes := r.count("crashed") - before; crashes > 4 {
			r.t.Errorf("I11: one %s has stopped %d backends", crashingHandlers[turn-1], crashes)
		}
	}
	r.waitBackendsHealthy()
}

// overlapAppFaults is injectAppFaults without the runs that have one fault alone.
func overlapAppFaults(r *rig) {
	r.injectFaults(r.appFaults())
	r.waitBackendsHealthy()
}

func (r *rig) appFaults() map[string]randomFault {
	faults := r.randomFaults()
	for _, handler := range crashingHandlers {
		faults["crash in "+handler] = func(r *rig, _ *harness.Node, _ string) func() {
			r.afterRepairs = append(r.afterRepairs, r.crashBackends(handler))
			return func() {}
		}
	}
	for _, name := range []string{"fail store", "fail store again"} { // twice as likely as another fault
		faults[name] = func(r *rig, _ *harness.Node, backend string) func() { return r.failStore(backend) }
	}
	return faults
}

func (r *rig) waitBackendsHealthy() {
	r.nodes.WaitAll("all backends to be healthy", func(n *harness.Node) bool {
		r.restartCrashed()
		return !slices.ContainsFunc(slices.Collect(maps.Values(n.Backends(r.app))), func(b admin.Backend) bool { return b.Health != "" })
	})
}

func addTallies(r *rig) {
	r.tallies, r.links = newTallies(r.scenario, r.app, "", "1", "2"), r.t.TempDir()
	for _, name := range backendNames {
		harness.Check(r.t, os.Symlink(r.dir, r.storePath(name)))
	}
}

// storePath returns a backend's own link to the store.
func (r *rig) storePath(backend string) string { return filepath.Join(r.links, backend) }

// failStore takes the store from one backend, like a lost mount.
func (r *rig) failStore(backend string) (repair func()) {
	r.backends[backend].role.lostStore = true
	harness.Check(r.t, os.Remove(r.storePath(backend)))
	return func() { harness.Check(r.t, os.Symlink(r.dir, r.storePath(backend))) }
}

// breakStore makes every call of one backend's store fail, like a dead database, by pointing its link at itself.
func (r *rig) breakStore(backend string) (repair func()) {
	restore, link := r.failStore(backend), r.storePath(backend)
	harness.Check(r.t, os.Symlink(link, link))
	return func() {
		harness.Check(r.t, os.Remove(link))
		restore()
	}
}

// crashBackends starts a new room whose handler ends each backend. The returned function waits until the room is contained.
func (r *rig) crashBackends(handler string) (wait func()) {
	r.crashingRooms++
	room := r.tallies.newRoom(fmt.Sprint(handler, r.crashingRooms))
	var stop func()
	switch handler {
	case "alarm":
		stop = harness.Go(r.t, func(context.Context) {
			if err := r.tallies.count(room, ""); err != nil {
				r.t.Error(err)
			}
		})
	case "request":
		stop = harness.RunEvery(r.t, 250*time.Millisecond, func(int) { r.tallies.post(room, "1", "") })
	default:
		sender := r.startSender(room.id)
		stop = func() { sender.Kill() }
	}
	return func() {
		defer stop()
		r.waitEffect("a node to name the handler of room "+room.id, func() bool {
			r.restartCrashed()
			return slices.ContainsFunc(r.nodes, func(n *harness.Node) bool {
				why, _ := n.AdminAPI().ExplainRoom(r.t.Context(), admin.Filter{App: r.app.ID, Room: room.id})
				return why.Room.Crash != nil && why.Room.Crash.Handler == handler
			})
		})
		harness.WaitFor(r.t, "the crashes of room "+room.id+" to count as failed runs", func() bool {
			r.restartCrashed()
			return handler != "alarm" || query(r, func(k *checker) bool { return k.survivors[room.id] })
		})
	}
}

// restartCrashed does the job of a process supervisor. It leaves a backend down that a fault has killed, or that has no store.
func (r *rig) restartCrashed() {
	for name, b := range r.backends {
		if _, err := os.Stat(b.role.Dir); err != nil || b.Running() {
			continue
		}
		status := harness.ExitStatus(b.Wait())
		if status <= 0 {
			continue
		}
		if status != crashStatus && !b.role.lostStore { // the store may have failed during the backend's first check
			r.t.Fatalf("%s has ended by itself with status %d", name, status)
		}
		r.record(event{Op: "killed", Backend: name})
		r.startBackend(name)
	}
}

// supervise lets time pass, and restarts the backends that crash meanwhile.
func (r *rig) supervise(d time.Duration) {
	harness.Poll(d, func() bool {
		r.restartCrashed()
		return false
	})
}
