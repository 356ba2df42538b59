package placement

import (
	"errors"
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"

	"github.com/trunkline-edge/trunkline/wire"
)

// When 3,000 rooms are placed on three backends, no backend gets more than 15% above the mean.
func TestBalance(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		rows := map[wire.BackendID]int{}
		for range 3000 {
			cs := []Candidate{
				{ID: 1, BackendName: "a", Rows: rows[1]},
				{ID: 2, BackendName: "b", Rows: rows[2]},
				{ID: 3, BackendName: "c", Rows: rows[3]},
			}
			id, err := Choose(Inputs{Candidates: cs, Random: rng.Uint64()})
			if err != nil {
				t.Fatal(err)
			}
			rows[id]++
		}
		for id, n := range rows {
			if n > 1150 {
				t.Errorf("seed %d: backend %d has %d of 3,000", seed, id, n)
			}
		}
	}
}

// A backend with twice the capacity gets about twice the rooms.
func TestBalanceByCapacity(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	rows := map[wire.BackendID]int{}
	for range 3000 {
		cs := []Candidate{{ID: 1, Capacity: 2000, Rows: rows[1]}, {ID: 2, Capacity: 4000, Rows: rows[2]}}
		id, err := Choose(Inputs{Candidates: cs, Random: rng.Uint64()})
		if err != nil {
			t.Fatal(err)
		}
		rows[id]++
	}
	if rows[2] < 1950 || rows[2] > 2050 {
		t.Fatalf("capacity 2000 got %d, 4000 got %d", rows[1], rows[2])
	}
}

// Rule 5.6: Backends in the requesting region are preferred while they have capacity, and then the nearest ones.
func TestChoose(t *testing.T) {
	for _, tt := range []struct {
		name string
		in   Inputs
		want wire.BackendID // 0 for ErrNoBackend
	}{
		{"no candidates", Inputs{}, 0},
		{"all drain", Inputs{Candidates: []Candidate{{ID: 1, Draining: true}}}, 0},
		{"the only one", Inputs{Candidates: []Candidate{{ID: 1, BackendName: "a"}}}, 1},
		{"less loaded", Inputs{Candidates: []Candidate{{ID: 1, Rows: 10}, {ID: 2, Rows: 9}}}, 2},
		{"pending counts", Inputs{Candidates: []Candidate{{ID: 1, Rows: 1, Pending: 2}, {ID: 2, Rows: 2}}}, 2},
		{"report counts", Inputs{Candidates: []Candidate{{ID: 1, ReportedLoad: 500}, {ID: 2, Rows: 400}}}, 2},
		{"table counts", Inputs{Candidates: []Candidate{{ID: 1, ReportedLoad: 300, Rows: 500}, {ID: 2, Rows: 400}}}, 2},
		{"finer than a thousandth", Inputs{Candidates: []Candidate{{ID: 1, Capacity: 1e6, Rows: 2}, {ID: 2, Capacity: 1e6, Rows: 1}}}, 2},
		{"older one of equals", Inputs{Candidates: []Candidate{{ID: 2}, {ID: 1}}}, 1},
		{"region", Inputs{Candidates: []Candidate{{ID: 1, Region: "us"}, {ID: 2, Region: "eu", Rows: 900}}, Region: "eu"}, 2},
		{"region full", Inputs{Candidates: []Candidate{{ID: 1, Region: "us"}, {ID: 2, Region: "eu", Rows: 1000}}, Region: "eu"}, 1},
		{"all full", Inputs{Candidates: []Candidate{{ID: 1, Region: "us", Rows: 2000}, {ID: 2, Region: "eu", Rows: 3000}}, Region: "eu"}, 2},
		{"none in the region", Inputs{Candidates: []Candidate{{ID: 1, Region: "us"}}, Region: "eu"}, 1},
		{"taint", Inputs{Candidates: []Candidate{{ID: 1, BackendName: "a"}, {ID: 2, BackendName: "b", Rows: 5000}}, Taint: "a"}, 2},
		{"taint alone", Inputs{Candidates: []Candidate{{ID: 1, BackendName: "a"}}, Taint: "a"}, 1},
		{"avoid", Inputs{Candidates: []Candidate{{ID: 1}, {ID: 2, Rows: 5000}}, Avoid: 1}, 2},
		{"avoid alone", Inputs{Candidates: []Candidate{{ID: 1}}, Avoid: 1}, 1},
		{"avoided rather than tainted", Inputs{Candidates: []Candidate{{ID: 1}, {ID: 2, BackendName: "a"}}, Avoid: 1, Taint: "a"}, 1},
		{"tainted in region, other elsewhere", Inputs{
			Candidates: []Candidate{{ID: 1, BackendName: "a", Region: "eu"}, {ID: 2, Region: "us"}}, Taint: "a", Region: "eu",
		}, 2},
	} {
		id, err := Choose(tt.in)
		if id != tt.want || errors.Is(err, ErrNoBackend) != (tt.want == 0) {
			t.Errorf("%s: chose %d, %v; want %d", tt.name, id, err, tt.want)
		}
	}
}

// The same inputs yield the same choice, which is always an eligible backend.
func TestChooseIsPure(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		n := rapid.IntRange(1, 8).Draw(rt, "n")
		var cs []Candidate
		for i := range n {
			cs = append(cs, Candidate{
				ID: wire.BackendID(i + 1), BackendName: rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "store"),
				Region: rapid.SampledFrom([]string{"", "eu", "us"}).Draw(rt, "region"), Capacity: rapid.Uint32Range(0, 50).Draw(rt, "cap"),
				Rows: rapid.IntRange(0, 60).Draw(rt, "rows"), ReportedLoad: rapid.Uint32Range(0, 1200).Draw(rt, "rep"),
				Draining: rapid.Bool().Draw(rt, "draining"),
			})
		}
		in := Inputs{
			Region: rapid.SampledFrom([]string{"", "eu"}).Draw(rt, "asking"), Taint: rapid.SampledFrom([]string{"", "a"}).Draw(rt, "taint"),
			Avoid: wire.BackendID(rapid.IntRange(0, n).Draw(rt, "avoid")), Random: rapid.Uint64().Draw(rt, "random"),
		}
		in.Candidates = append([]Candidate(nil), cs...)
		one, err1 := Choose(in)
		in.Candidates = append([]Candidate(nil), cs...)
		two, err2 := Choose(in)
		if one != two || !errors.Is(err1, err2) {
			rt.Fatalf("%+v and %+v", one, two)
		}
		usable, clean := 0, 0
		for _, c := range cs {
			if !c.Draining {
				usable++
				if in.Taint == "" || c.BackendName != in.Taint {
					clean++
				}
			}
		}
		if (err1 == nil) != (usable > 0) {
			rt.Fatalf("%d usable, %v", usable, err1)
		}
		if err1 != nil {
			return
		}
		got := cs[one-1]
		if got.Draining || clean > 0 && in.Taint != "" && got.BackendName == in.Taint {
			rt.Fatalf("chose %+v", got)
		}
	})
}

// Proves rule 17.4.
func TestUnhealthyBackendIsTheLastResort(t *testing.T) {
	for _, load := range []uint32{wire.LoadDegraded, wire.LoadFailed} {
		unhealthy := Candidate{ID: 1, Region: "eu", ReportedLoad: load}
		for want, others := range map[wire.BackendID][]Candidate{1: nil, 2: {{ID: 2, BackendName: "full", ReportedLoad: 2000}}} {
			if id, err := Choose(Inputs{Candidates: append(others, unhealthy), Region: "eu", Taint: "full"}); id != want {
				t.Errorf("chose backend %d with error %v, want %d", id, err, want)
			}
		}
	}
}

// The rows of agent 1 belong to rooms that it is about to refuse for their caller's limit.
func TestFullAgentIsAskedOnlyIfNoOtherHasSpace(t *testing.T) {
	crowded := Candidate{ID: 1, Capacity: 5, Rows: 20}
	full := Candidate{ID: 2, Capacity: 5, Rows: 5, ReportedLoad: wire.LoadNoPlace}
	if id, err := Choose(Inputs{Candidates: []Candidate{crowded, full}}); id != 1 {
		t.Errorf("chose agent %d with error %v", id, err)
	}
	if id, err := Choose(Inputs{Candidates: []Candidate{crowded, full}, Avoid: 1, RefusedBy: []wire.BackendID{1}}); err == nil {
		t.Errorf("chose agent %d after a refusal", id)
	}
	freed := Candidate{ID: 3, Capacity: 5, Rows: 4, ReportedLoad: wire.LoadNoPlace} // its report is out of date
	if id, err := Choose(Inputs{Candidates: []Candidate{crowded, freed}}); id != 3 {
		t.Errorf("chose agent %d with error %v", id, err)
	}
}

func TestBackendThatHasRefusedIsNotChosen(t *testing.T) {
	for want, refusedBy := range map[wire.BackendID][]wire.BackendID{2: {1}, 0: {1, 2}} {
		candidates := []Candidate{{ID: 1}, {ID: 2, Capacity: 2, Rows: 1}, {ID: 3, ReportedLoad: wire.LoadDegraded}, {ID: 4, Capacity: 1, Rows: 1}}
		if id, err := Choose(Inputs{Candidates: candidates, RefusedBy: refusedBy}); id != want || (err != nil) != (want == 0) {
			t.Errorf("after refusals of %v, chose backend %d with error %v", refusedBy, id, err)
		}
	}
}
