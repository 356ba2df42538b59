//go:build e2e

package cluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var layouts = map[string]layout{"region": inOneRegion, "world": acrossTheWorld}

// TestFakeTime runs each scenario that needs no process, at full length and with its time limits.
//
// Proves rules 3.2, 3.3 and 22.2.
func TestFakeTime(t *testing.T) {
	t.Parallel()
	for name, where := range layouts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, spec := range scenarios {
				if spec.needs == "" {
					t.Run(spec.name, func(t *testing.T) { runInFakeTime(t, spec, where) })
				}
			}
		})
	}
}

func runInFakeTime(t *testing.T, spec faultScenario, where layout) {
	inFakeTime(t, where.nodesOf(spec), where.others, func(_ *testing.T, w *scenario) { runScenario(w, spec, where) })
}

// overlappingFaults has the load of F33.
var overlappingFaults = faultScenario{
	name: "overlapping faults", run: overlapAppFaults, prepare: addTallies, runs: 4, mayGap: true, mayAsk: true, ticking: true,
}

// TestFakeTimeRandomFaults gives each seed a new cluster. It tries two seeds, and further ones until TRUNKLINE_SOAK_TIME has passed.
func TestFakeTimeRandomFaults(t *testing.T) {
	t.Parallel()
	for name, where := range layouts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			first, count := testenv.Seed(t), uint64(2)
			until := time.Now().Add(setting(t, "TRUNKLINE_SOAK_TIME", 0, time.ParseDuration))
			if os.Getenv("TRUNKLINE_SEED") != "" {
				count, until = 1, time.Time{}
			}

			for seed := first; (seed < first+count || time.Now().Before(until)) && !t.Failed(); seed++ {
				// As a subtest, a failure is reported without the output of the seeds that have passed.
				t.Run(fmt.Sprint(seed), func(t *testing.T) { runSeed(t, overlappingFaults, seed, where) })
			}
		})
	}
}

// savedSeeds lists seeds from earlier searches. A seed selects other faults once the list of random faults changes, so a bug also needs
// a directed test.
var savedSeeds = []struct {
	layout       string
	seed         uint64
	knownFinding string
}{
	// Two backends crash while the third has no store, so none can load a room and the clients have to retry.
	{"world", 2076888140, "the backend cannot use its store"},
}

func TestFakeTimeSavedSeeds(t *testing.T) {
	t.Parallel()
	for _, saved := range savedSeeds {
		t.Run(fmt.Sprint(saved.layout, "/", saved.seed), func(t *testing.T) {
			t.Parallel()
			spec := overlappingFaults
			spec.knownFinding = saved.knownFinding
			runSeed(t, spec, saved.seed, layouts[saved.layout])
		})
	}
}

// The only backend that is left has lost its store, so clients have to retry. The checks of their messages still apply.
func TestFakeTimeClientsRetryWhenNoBackendCanLoadTheirRoom(t *testing.T) {
	const reason = "the backend cannot use its store"
	run := func(r *rig) {
		r.affectAll()
		r.record(event{Op: "overlap"})
		repairs := []func(){r.failStore("b3"), r.killBackend("b1"), r.killBackend("b2")}
		r.waitEffect("a client to be told to retry", func() bool { return query(r, func(k *checker) bool { return len(k.findings) > 0 }) })

		for _, repair := range repairs {
			repair()
		}
		r.waitBackendsHealthy()
		for _, finding := range query(r, func(k *checker) []string { return slices.Clone(k.findings) }) {
			if !strings.Contains(finding, `1011: "`+reason) {
				r.t.Errorf("a disconnect has another reason: %s", finding)
			}
		}
	}
	runInFakeTime(t, faultScenario{name: "no backend can load", run: run, prepare: addTallies, mayGap: true, knownFinding: reason}, inOneRegion)
}

// One host may have both a room's backend and the database, so the room fails over during an outage that the other backends know of.
func TestFakeTimeClientsWaitWhileNoBackendCanLoadTheirRoom(t *testing.T) {
	run := func(r *rig) {
		r.affectAll()
		r.record(event{Op: "overlap"})
		repairStore := r.breakStore("b3")
		time.Sleep(5 * time.Second) // b3 notices the outage
		restarts := []func(){r.killBackend("b1"), r.killBackend("b2")}
		time.Sleep(25 * time.Second) // about as long as a failover of the database

		answered := r.expectEvent("answer")
		repairStore()
		answered()
		for _, restart := range restarts {
			restart()
		}
		r.waitBackendsHealthy()
		if findings := query(r, func(k *checker) []string { return slices.Clone(k.findings) }); len(findings) > 0 {
			r.t.Errorf("clients were disconnected: %s", findings)
		}
	}
	runInFakeTime(t, faultScenario{name: "an outage during a failover", run: run, prepare: addTallies, mayGap: true}, inOneRegion)
}

func runSeed(t *testing.T, spec faultScenario, seed uint64, where layout) {
	t.Logf("TRUNKLINE_SEED=%d", seed)
	bubble.Test(t, func(t *testing.T) {
		runScenario(newScenarioWith(t, fakeTime{}, seed, where.voters, where.others), spec, where)
	})
}
