package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
)

const handOverLine = "handing the leadership to the preferred region"

func prefer(t *testing.T, c *clustertest.Cluster, region string) {
	t.Helper()
	if err := cluster.LeaderRegionOf(c.Follower().Get()).Prefer(t.Context(), region); err != nil {
		t.Fatal(err)
	}
}

func waitLeaderIn(c *clustertest.Cluster, region string) {
	c.WaitUntil(region+" leads", func() bool { return c.Leader().Region == region })
}

func expectLeaderStays(t *testing.T, c *clustertest.Cluster, while func()) {
	t.Helper()
	before := c.Leader().Get().OwnStatus()
	while()
	if now := c.Leader().Get().OwnStatus(); now.Term != before.Term {
		t.Fatalf("the leadership went from %s to %s", before.Node, now.Node)
	}
}

func aMinute() { time.Sleep(time.Minute) }

func voterRegions(c *clustertest.Cluster) string {
	var regions []string
	for _, p := range c.Leader().Get().Peers() {
		if p.Voter {
			regions = append(regions, c.Node(p.Node).Region)
		}
	}
	slices.Sort(regions)
	return strings.Join(regions, " ")
}

// Rule distance.5: The leadership goes to the preferred region only when a node there has stayed healthy and reaches all
// others.
func TestLeaderMovesToThePreferredRegion(t *testing.T) {
	for _, tc := range []struct{ nodes, region, voters string }{
		{"us1 eu1 ap1", "ap", "ap eu us"},
		{"us1 eu1", "eu", "eu"},
		{"us1 us2 us3 eu1", "eu", "eu us us"},
		{"us1 us2 us3 eu1 eu2 eu3", "eu", "eu eu eu us us"},
		{"us1 eu1 ap1 sa1", "sa", "eu sa us"},
	} {
		t.Run(tc.nodes, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := startWorld(t, placement.MultiRegion, strings.Fields(tc.nodes)...)
				time.Sleep(10 * time.Second)
				first := c.Node("us1")
				register(t, first, "a")
				leases := first.Get().Table().Leases()
				prefer(t, c, tc.region)
				for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
					create(t, first)
					for _, n := range c.All() {
						if until, _ := n.Get().LeaseUntil(); time.Until(until) < longTimes.Lease-2500*time.Millisecond {
							t.Fatalf("the lease of %s has only %v left", n.Name, time.Until(until))
						}
					}
				}
				if leader, voters := c.Leader(), voterRegions(c); leader.Region != tc.region || voters != tc.voters {
					t.Fatalf("%s leads, and the voters are in %s", leader.Name, voters)
				}
				changes := strings.Count(c.Log(), "promoted a non-voter")
				expectLeaderStays(t, c, aMinute)
				if strings.Count(c.Log(), handOverLine) != 1 || strings.Count(c.Log(), "promoted a non-voter") != changes {
					t.Error("the leadership or the votes moved again")
				}
				if now := first.Get().Table().Leases(); !slices.Equal(now, leases) {
					t.Errorf("the leases are %v, and were %v", now, leases)
				}
			})
		})
	}
}

// Proves rule distance.5.
func TestLeaderAvoidsAnUnfitNodeOfThePreferredRegion(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := startWorld(t, placement.MultiRegion, "us1", "eu1", "ap1")
		c.WaitVoters(3)
		eu := c.Node("eu1")
		expectLeaderStays(t, c, func() {
			eu.Get().AnnounceDraining(true)
			prefer(t, c, "eu")
			aMinute()

			for range 4 {
				eu.Kill()
				eu.Start().WaitJoined()
				time.Sleep(10 * time.Second)
			}

			c.Net.Cut("eu1", "ap1")
			c.Net.Cut("ap1", "eu1")
			time.Sleep(30 * time.Second)
		})
		if !strings.Contains(c.Log(), "it does not reach ap1") {
			t.Error("the log does not say why the leader stays")
		}
		c.Heal()
		waitLeaderIn(c, "eu")
	})
}

// Proves rule distance.5.
func TestRegionThatKeepsLosingTheLeaderWaitsLonger(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := startWorld(t, placement.MultiRegion, "us1", "eu1", "ap1")
		c.WaitVoters(3)
		prefer(t, c, "eu")
		waitLeaderIn(c, "eu")
		crash := func() {
			time.Sleep(2 * time.Second)
			c.Node("eu1").Kill()
			c.Leader()
			c.Node("eu1").Start().WaitJoined()
		}
		for _, want := range []time.Duration{30 * time.Second, time.Minute} {
			crash()
			began := time.Now()
			waitLeaderIn(c, "eu")
			if took := time.Since(began); took < want-2*time.Second || took > want+10*time.Second {
				t.Fatalf("the leadership returned after %v, want %v", took, want)
			}
		}
		if err := cluster.LeaderRegionOf(c.Node("us1").Get()).Clear(t.Context()); err != nil {
			t.Fatal(err)
		}
		crash()
		expectLeaderStays(t, c, func() { time.Sleep(150 * time.Second) })
	})
}

func TestBestRegionForTheLeader(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := startWorld(t, placement.MultiRegion, "ap1", "eu1", "us1")
		c.WaitVoters(3)
		time.Sleep(5 * time.Second)
		view := cluster.LeaderRegionOf(c.Node("eu1").Get())
		want := map[string]int64{"ap": (150+220)/3 + 150, "eu": (80+220)/3 + 80, "us": (80+150)/3 + 80}
		costs, best := view.Costs()
		for _, cost := range costs {
			if !cost.Known || cost.NewRoom.Milliseconds() != want[cost.Region] {
				t.Errorf("got %+v, want %d ms", cost, want[cost.Region])
			}
		}
		if len(costs) != 3 || best != "us" {
			t.Errorf("the best of %v is %q", costs, best)
		}
		if err := view.Prefer(t.Context(), "mars"); !errors.Is(err, cluster.ErrNoRegion) || !strings.Contains(err.Error(), "ap, eu, us") {
			t.Errorf("an unknown region: %v", err)
		}
		expectLeaderStays(t, c, aMinute) // advice moves nothing
	})
}
