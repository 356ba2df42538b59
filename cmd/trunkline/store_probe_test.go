package main

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/claims"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var production, staging = strings.Repeat("a", 32), strings.Repeat("b", 32)

const usedByProduction = "the store is in use: .* serves the cluster aaaaaaaaaaaa"

// holdClaim responds to probes as a backend does. After crash, the claim stays.
func holdClaim(t *testing.T, dir, cluster string) (crash func()) {
	claim := claims.Claim{Cluster: cluster, Backend: strings.Repeat("1", 16)}
	testenv.Check(t, claim.Write(t.Context(), store.Dir(dir), false))
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		for chans.Sleep(ctx, claims.RespondInterval) { // polls, as a backend does
			if claim.IsProbed(ctx, store.Dir(dir)) {
				_ = claim.Write(ctx, store.Dir(dir), false)
			}
		}
	}()
	return cancel
}

func TestStoreProbeFindsTheBackendsOfOtherClusters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := newStoreWithARoom(t)
		runStore(t, exitOK, dir, "probe")
		crash := holdClaim(t, dir, production)
		expectMatch(t, runStore(t, exitFailed, dir, "probe"), usedByProduction)
		expectMatch(t, runStore(t, exitFailed, dir, "probe", "--except", staging), usedByProduction)
		runStore(t, exitOK, dir, "probe", "--except", production)

		holdClaim(t, dir, staging) // it has got in during an outage
		expectMatch(t, runStore(t, exitFailed, dir, "probe", "--except", staging), usedByProduction)
		crash()
		runStore(t, exitOK, dir, "probe", "--except", staging)
	})
}
