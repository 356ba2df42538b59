package main

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestLeaderRegionCanBePreferredAndCleared(t *testing.T) {
	t.Parallel()
	args := []string{"serve", "--tls", "off", "--node-id", "n1", "--region", "eu", "--data-dir", t.TempDir()}
	n := startNode(t, args...)
	n.mustRun(t, "", "leader", "clear")
	n.mustRun(t, "", "leader", "prefer", "eu")
	n.mustRun(t, "", "leader", "prefer", "EU")
	n.stop(t)
	n = startNode(t, args...)
	if out := n.mustRun(t, "", "status"); !strings.Contains(out, "eu (has the leader)") || strings.Contains(out, "best region") {
		t.Errorf("after a restart:\n%s", out)
	}
	n.mustRun(t, "", "leader", "clear")
	if out := n.mustRun(t, "", "status", "--json"); strings.Contains(out, "LeaderRegion") || strings.Contains(out, `"regions"`) {
		t.Errorf("a cluster with one region and no preference:\n%s", out)
	}
}

func TestStatusAdvisesOnRegions(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	writeClusterRows(&out, &admin.ClusterStatus{
		Profile: "one-region", PreferredLeaderRegion: "eu", BestLeaderRegion: "us",
		ProfileMisfit: &admin.ProfileMisfit{From: "n1", To: "n2", RoundTripMillis: 80, Needs: "multi-region"},
		Regions: []admin.Region{
			{Name: "eu", RoundTripMillis: map[string]int64{"us": 80}, NewRoomMillis: -1},
			{Name: "us", RoundTripMillis: map[string]int64{"eu": 80}, NewRoomMillis: 40},
		},
	})
	for _, want := range []string{
		"n1 and n2 are 80ms apart, too far for one-region; run 'trunkline profile set multi-region'",
		"eu (gets the leader once", "run 'trunkline leader prefer us'", "eu\t-\t80ms\t-\nus\t80ms\t-\t40ms\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the status lacks %q:\n%s", want, &out)
		}
	}
}
