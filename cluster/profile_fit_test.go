package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
)

const misfitLine = "run 'trunkline profile set multi-region'"

func TestFarNodesDoNotFitOneRegion(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := startWorld(t, placement.OneRegion, "us1", "eu1", "ap1")
		us := c.Node("us1").Get()
		time.Sleep(15 * time.Second)
		if far := us.OwnStatus().TooFar; far == nil || far.Node != "ap1" || far.RoundTrip.Milliseconds() != 150 {
			t.Errorf("too far: %+v", far)
		}
		aMinute()
		if err := cluster.ProfileOf(us).Set(t.Context(), placement.MultiRegion); err != nil {
			t.Fatal(err)
		}
		aMinute()
		if far := us.OwnStatus().TooFar; far != nil {
			t.Errorf("too far for multi-region: %+v", far)
		}
		if warnings := strings.Count(c.Log(), misfitLine); warnings != 3 {
			t.Errorf("three nodes have logged %d warnings", warnings)
		}
	})
}

func TestBusyNodesFitOneRegion(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := startWorld(t, placement.OneRegion, "us1", "us2", "us3")
		for range 3 {
			setDistance(c, "us", "us", 4*time.Millisecond)
			time.Sleep(4 * time.Second)
			setDistance(c, "us", "us", 200*time.Millisecond)
			time.Sleep(40 * time.Second)
		}
		if strings.Contains(c.Log(), misfitLine) || c.Node("us1").Get().OwnStatus().TooFar != nil {
			t.Fatal("a passing delay counts as distance")
		}
		c.WaitUntil("a lasting delay counts, also within one region", func() bool { return c.Node("us1").Get().OwnStatus().TooFar != nil })
	})
}
