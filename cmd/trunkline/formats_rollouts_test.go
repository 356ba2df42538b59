package main

import (
	"context"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// The rollout of the app "go" is in the Raft snapshot, and that of "js" in the log.
//
// Proves rule 29.2.
func TestRolloutsAndScansOfEveryReleaseRemain(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		if release.Level < 7 { // these releases record neither
			continue
		}
		t.Run(release.Commit, func(t *testing.T) {
			f := formats.Unpack(t, release.Commit)
			n := startReleased(t, f, f.Path("data"))
			for app, wantStandby := range map[string]bool{"go": true, "js": false} {
				secret := formats.Secret(app)
				id := wire.AppIDOf(secret).String()
				for rollout, want := range map[uint64]bool{41: true, 42: false} {
					if got, err := n.api.SetRoles(t.Context(), id, admin.RolesRequest{Rollout: rollout}); err != nil || got.Superseded != want {
						t.Errorf("rollout %d of %s: got %+v, %v", rollout, app, got, err)
					}
				}

				testenv.Go(t, formats.Backend{Name: "next", Tunnel: n.ports.Tunnel[0], Secret: secret, Store: f.Path("stores", app)}.Run)
				n.adoptClaimedStore(t, release, app)
				backends := func(ctx context.Context) ([]admin.Backend, error) { return n.api.Backends(ctx, id) }
				next := pollAdmin(t, "the scanned store of "+app, backends, func(list []admin.Backend) bool {
					return len(list) == 1 && list[0].StoreScan != nil && list[0].StoreScan.State == admin.StoreScanDone
				})[0]
				if !next.Draining || next.Standby != wantStandby {
					t.Errorf("the prepared backend of %s is %+v", app, next)
				}
				// The release scanned both stores while they were empty, and its recovery discarded the scan of "go".
				if isRepeated := next.StoreScan.Rooms > 0; isRepeated != (app == "go") {
					t.Errorf("the scan of %s is %+v", app, next.StoreScan)
				}
			}
		})
	}
}
