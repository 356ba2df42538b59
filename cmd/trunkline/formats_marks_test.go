package main

import (
	"os"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 29.2.
func TestStoreMarksAndRecordsOfEveryReleaseRemain(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		if release.Level < 8 { // these releases have none
			continue
		}
		t.Run(release.Commit, func(t *testing.T) {
			f := formats.Unpack(t, release.Commit)
			file, err := os.Open(f.Path("table.snap"))
			testenv.Check(t, err)
			defer file.Close()
			snapshot, err := cluster.InspectSnapshot(file)
			testenv.Check(t, err)

			table := snapshot.Table
			if list := table.Backends(wire.AppIDOf(formats.Secret("stray"))); len(list) != 1 || list[0].StoreFault != wire.StoreForeign {
				t.Errorf("the backends of stray are %+v, want one with a foreign store", list)
			}
			if app, _ := table.App(wire.AppIDOf(formats.Secret("club"))); app.StoreGeneration != 2 { // each of its backends raised it
				t.Errorf("the store of club has generation %d, want 2", app.StoreGeneration)
			}
			for _, root := range []string{"dropped-secrets", "logouts"} {
				if names := table.Records(root); len(names) != 1 {
					t.Errorf("the records under %s are %q, want one", root, names)
				}
			}

			status, err := startReleased(t, f, f.Path("data")).api.Status(t.Context())
			if err != nil || !slices.Equal(status.CurrentNodes, []string{"n1"}) {
				t.Errorf("the current nodes are %q, want n1: %v", status.CurrentNodes, err)
			}
		})
	}
}
