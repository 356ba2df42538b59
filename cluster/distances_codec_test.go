package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/distance"
)

func TestReportOfDistancesFitsInAPacket(t *testing.T) {
	for _, width := range []int{1, 64} {
		var list []pairDistance
		for i := range 500 {
			list = append(list, pairDistance{distance.PairOf("", fmt.Sprintf("%0*d", width, i)), time.Duration(i) * time.Millisecond})
		}
		report := encodeDistances(list)
		got := parseDistances(append(report, "of a later release"...))
		if len(report) > maxDistanceReport+2 || len(got) < 10 || !slices.Equal(got, list[:len(got)]) {
			t.Errorf("a report of %d bytes has %v", len(report), got)
		}
		for end := range report {
			if got := parseDistances(report[:end]); got != nil {
				t.Fatalf("the first %d bytes of a report have %v", end, got)
			}
		}
	}
	if got := parseDistances([]byte{1, 1, 'a', 1, 0, 1, 0, 9}); got != nil {
		t.Errorf("a report with an unknown region has %v", got)
	}
}
