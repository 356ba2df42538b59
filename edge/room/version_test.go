package room

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestChooseVersion(t *testing.T) {
	resting, inUse := KeptVersion{Version: "kept"}, KeptVersion{Version: "kept", ForPlayers: true}
	for name, c := range map[string]struct {
		sessions, newcomers []string
		kept                KeptVersion
		want                string
	}{
		"nobody cares":                     {[]string{""}, []string{""}, KeptVersion{}, ""},
		"a session decides":                {[]string{"", "old"}, []string{"live"}, inUse, "old"},
		"players of other nodes decide":    {nil, []string{"live"}, inUse, "kept"},
		"a resting room keeps its version": {nil, []string{""}, resting, "kept"},
		"a newcomer changes it":            {nil, []string{"missing", "live"}, resting, "live"},
		"a lone newcomer waits":            {nil, []string{"missing"}, resting, "missing"},
		"it blocks no other newcomer":      {nil, []string{"missing", ""}, resting, "kept"},
		"it blocks no session":             {[]string{""}, []string{"missing"}, KeptVersion{}, ""},
	} {
		if got := chooseVersion(c.sessions, c.newcomers, c.kept, func(v string) bool { return v == "live" }); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestRoomKeepsItsRequiredVersionForTheHoldOrWhileABackendHasIt(t *testing.T) {
	const hold = time.Minute
	for name, c := range map[string]struct {
		optional, replaced   bool
		after                time.Duration // since the backend is gone
		isKept, isForPlayers bool
	}{
		"nobody has required it":   {optional: true},
		"during the hold":          {after: hold - 1, isKept: true, isForPlayers: true},
		"until the next sweep too": {after: hold, isKept: true},
		"afterwards":               {after: hold + sweepInterval},
		"another backend has it":   {replaced: true, after: time.Hour, isKept: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			table := placement.New()
			apply := func(c placement.Command) placement.Result {
				results, err := table.Apply(table.Index()+1, placement.AppendEntry(nil, c), nil)
				if err != nil || results[0].Outcome != placement.Done {
					t.Fatalf("%T: %v, %v", c, results, err)
				}
				return results[0]
			}
			key := Key{wire.AppID{1}, 7}
			apply(&placement.Form{Generation: 1})
			apply(&placement.RaiseLevel{Level: placement.MaxLevel})
			node := apply(&placement.OpenLease{NodeID: "n1", Level: placement.MaxLevel}).Node
			register := func(name string) placement.Result {
				return apply(&placement.RegisterVersioned{Register: placement.Register{App: key.App, BackendName: name, Node: node}, Version: "v1"})
			}
			first := register("a")
			apply(&placement.Create{App: key.App, Room: key.ID, Backend: first.Backend, Mode: placement.FirmRow})
			if row, _ := table.Lookup(key.App, key.ID); !c.optional {
				apply(&placement.RequireVersion{App: key.App, Room: key.ID, Epoch: row.Epoch})
			}
			var v Versions
			v.init(&env.Env{Table: table, Config: env.Config{Hold: hold}})
			v.sweep()
			apply(&placement.MarkGone{Backend: first.Backend, Gen: first.Gen})
			v.NoteBackendGone(first.Backend)
			if c.replaced {
				register("b")
			}
			time.Sleep(c.after)
			if got := v.Kept(key); (got.Version == "v1") != c.isKept || got.ForPlayers != c.isForPlayers {
				t.Errorf("%s: got %+v", name, got)
			}
		})
	}
}
