package cluster_test

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

// watchDropouts runs the node's DropoutDetector until the test ends. found counts the surveys that have found a dropout.
func watchDropouts(t *testing.T, n *clustertest.Node) (s *cluster.DropoutDetector, found *atomic.Int32) {
	s, found = cluster.NewDropoutDetector(n.Get()), new(atomic.Int32)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx, func() { found.Add(1) }) })
	t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
	return s, found
}

func TestFollowerNoticesThatItHasDroppedOut(t *testing.T) {
	for name, cutFromAll := range map[string]bool{"cut from the leader": false, "cut from all": true} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, 3)
				c.WaitVoters(3)
				victim, leader := c.Follower(), c.Leader()
				s, _ := watchDropouts(t, victim)
				c.WaitUntil("the follower hears the leader", s.HearsLeader)
				for _, n := range c.All() {
					if n == leader || cutFromAll && n != victim {
						c.Net.Cut(victim.Name, n.Name)
						c.Net.Cut(n.Name, victim.Name)
					}
				}
				time.Sleep(1500 * time.Millisecond) // the clock is simulated
				d := s.Dropout()
				if d == nil || d.PeerIsRenewed == cutFromAll || slices.Contains(d.Reached, leader.Get().LeaseID()) || s.HearsLeader() {
					t.Fatalf("dropout %+v, hears the leader: %v", d, s.HearsLeader())
				}
				c.Heal()
				c.WaitUntil("the renewals return", s.HearsLeader)
				if d := s.Dropout(); d != nil {
					t.Errorf("dropout %+v after a renewal", d)
				}
			})
		})
	}
}

func TestLeaderNoticesThatItIsCutOff(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		leader := c.Leader()
		s, _ := watchDropouts(t, leader)
		for _, n := range c.All() {
			c.Net.Cut(n.Name, leader.Name)
		}
		time.Sleep(2 * time.Second)
		if d := s.Dropout(); d == nil || d.PeerIsRenewed {
			t.Errorf("dropout %+v", d)
		}
	})
}

func TestNodeWithAStuckTableDropsOutWhileItIsRenewed(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		victim := c.Follower()
		s, _ := watchDropouts(t, victim)
		victim.Disk.Hang()
		defer victim.Disk.Heal()
		c.WaitUntil("the node drops out", func() bool { return s.Dropout() != nil })
		if since := victim.Get().SinceRenewal(); since > time.Second {
			t.Errorf("the node noticed it only %v after its last renewal", since)
		}
	})
}

// Rule 23.6: An election sends no client or backend away.
func TestElectionIsNoDropout(t *testing.T) {
	for name, fault := range map[string]func(*clustertest.Node){"kill": (*clustertest.Node).Kill, "crash": (*clustertest.Node).Crash} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, 3)
				c.WaitVoters(3)
				leader, counts := c.Leader(), map[string]*atomic.Int32{}
				for _, n := range c.All() {
					if n != leader {
						_, counts[n.Name] = watchDropouts(t, n)
					}
				}
				fault(leader)
				time.Sleep(10 * time.Second)
				for node, found := range counts {
					if found.Load() != 0 {
						t.Errorf("%s took the election for a dropout", node)
					}
				}
			})
		})
	}
}

// atEachPhase runs a test with delays that spread its fault over the interval of the renewals.
func atEachPhase(t *testing.T, test func(t *testing.T, delay time.Duration)) {
	for delay := time.Duration(0); delay < 750*time.Millisecond; delay += 150 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) { test(t, delay) })
		})
	}
}

// formAcrossTheWorld returns three voters that are 90 to 280 ms apart. n1 leads. configure may be nil.
func formAcrossTheWorld(t *testing.T, configure func(node string, cfg *cluster.Config)) *clustertest.Cluster {
	c := clustertest.NewCluster(t)
	c.Configure = func(node string, cfg *cluster.Config) {
		cfg.Profile = placement.MultiRegion
		if configure != nil {
			configure(node, cfg)
		}
	}
	c.Add("n1", "iad")
	c.Add("n2", "fra")
	c.Add("n3", "syd")
	c.Net.SetBoth("n1", "n2", memnet.Path{Delay: 45 * time.Millisecond})
	c.Net.SetBoth("n1", "n3", memnet.Path{Delay: 100 * time.Millisecond})
	c.Net.SetBoth("n2", "n3", memnet.Path{Delay: 140 * time.Millisecond})
	for _, n := range c.All() {
		n.Start().WaitJoined()
	}
	c.WaitVoters(3)
	return c
}

func setRoundTrips(c *clustertest.Cluster, roundTrip time.Duration) {
	for _, pair := range [][2]string{{"n1", "n2"}, {"n1", "n3"}, {"n2", "n3"}} {
		c.Net.SetBoth(pair[0], pair[1], memnet.Path{Delay: roundTrip / 2})
	}
}

func TestDistantFollowerNoticesACutInOneSurvey(t *testing.T) {
	atEachPhase(t, func(t *testing.T, delay time.Duration) {
		c := formAcrossTheWorld(t, nil)
		s, _ := watchDropouts(t, c.Node("n3"))
		time.Sleep(5*time.Second + 3*delay)
		c.Partition([]string{"n1", "n2"}, []string{"n3"})
		time.Sleep(3 * time.Second)
		if s.Dropout() == nil {
			t.Error("the node has not noticed the cut")
		}
	})
}

func TestHealthyNodeHalfASecondAwayIsNoDropout(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := formAcrossTheWorld(t, nil)
		setRoundTrips(c, 500*time.Millisecond)
		time.Sleep(5 * time.Second)
		_, found := watchDropouts(t, c.Node("n3"))
		time.Sleep(3 * time.Minute)
		if found.Load() != 0 {
			t.Errorf("%d dropouts", found.Load())
		}
	})
}

// A renewal takes two round trips, because the leader confirms its leadership first. The default profile allows less time than that here,
// so each renewal is overdue before it arrives.
func TestNodeWhoseRenewalsAreAllLateIsNoDropout(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		setRoundTrips(c, 400*time.Millisecond)
		time.Sleep(5 * time.Second)
		follower := c.Follower()
		_, found := watchDropouts(t, follower)
		times := cluster.TimesOf(placement.OneRegion)
		c.WaitUntil("a renewal is overdue", func() bool { return follower.Get().SinceRenewal() > times.Renew+times.RoundTrip+times.Tick })
		time.Sleep(time.Minute)
		if found.Load() != 0 {
			t.Errorf("%d dropouts", found.Load())
		}
	})
}

func TestElectionAcrossTheWorldIsNoDropout(t *testing.T) {
	atEachPhase(t, func(t *testing.T, delay time.Duration) {
		c := formAcrossTheWorld(t, nil)
		_, foundAt2 := watchDropouts(t, c.Node("n2"))
		_, foundAt3 := watchDropouts(t, c.Node("n3"))
		time.Sleep(20*time.Second + delay) // the followers close their idle connections to each other
		c.Node("n1").Kill()
		time.Sleep(20 * time.Second)
		if found := foundAt2.Load() + foundAt3.Load(); found != 0 {
			t.Errorf("%d dropouts", found)
		}
	})
}

func TestLeaderThatKeepsOnlyANonVoterCausesNoDropout(t *testing.T) {
	atEachPhase(t, func(t *testing.T, delay time.Duration) {
		c := clustertest.Form(t, 4)
		c.WaitVoters(3)
		leader, counts := c.Leader(), map[string]*atomic.Int32{}
		for _, n := range c.All() {
			if n != leader {
				_, counts[n.Name] = watchDropouts(t, n)
			}
		}
		time.Sleep(delay)
		for _, peer := range leader.Get().Peers() {
			if peer.Voter && !peer.Leader {
				c.Net.Cut(peer.Node, leader.Name)
				c.Net.Cut(leader.Name, peer.Node)
			}
		}
		time.Sleep(10 * time.Second)
		for node, found := range counts {
			if found.Load() != 0 {
				t.Errorf("%s took the election for a dropout", node)
			}
		}
	})
}

// An election usually ends before the first survey does. Here the voters cannot write their votes for a while, so the surveys find them
// without a leader. The non-voter still hears the old leader, which must not make the voters look like dropouts.
//
// Proves rule 23.6.
func TestSlowElectionIsNoDropout(t *testing.T) {
	atEachPhase(t, func(t *testing.T, delay time.Duration) {
		c := clustertest.Form(t, 4)
		c.WaitVoters(3)
		time.Sleep(delay)

		leader, counts := c.Leader(), map[*clustertest.Node]*atomic.Int32{}
		for _, peer := range leader.Get().Peers() {
			if peer.Voter && !peer.Leader {
				voter := c.Node(peer.Node)
				_, counts[voter] = watchDropouts(t, voter)
				c.Net.Cut(voter.Name, leader.Name)
				c.Net.Cut(leader.Name, voter.Name)
				voter.Disk.Hang()
				time.AfterFunc(2*time.Second, voter.Disk.Heal)
			}
		}
		time.Sleep(10 * time.Second)

		for voter, found := range counts {
			if name, known := voter.Get().Leader(); !known || name == leader.Name {
				t.Errorf("%s knows no new leader", voter.Name)
			}
			if found.Load() != 0 {
				t.Errorf("%s took the election for a dropout", voter.Name)
			}
		}
	})
}

// stallingNetwork can silence the connections that a node has dialed so far, as TCP's backoff does.
type stallingNetwork struct {
	nodeport.Network
	stalls           atomic.Int32
	stallsLargeWrite atomic.Bool // silences only the next connection that writes 4 KiB at once
}

func (s *stallingNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := s.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &stallingConn{Conn: conn, network: s, stallsAtDial: s.stalls.Load()}, nil
}

type stallingConn struct {
	net.Conn
	network      *stallingNetwork
	stallsAtDial int32
	stalled      atomic.Bool
}

func (c *stallingConn) Write(p []byte) (int, error) {
	if len(p) >= 4<<10 && c.network.stallsLargeWrite.Swap(false) {
		c.stalled.Store(true)
	}
	if c.stalled.Load() || c.network.stalls.Load() > c.stallsAtDial {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestOneSilentConnectionCausesNoDropout(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		network := &stallingNetwork{}
		c.Configure = func(_ string, cfg *cluster.Config) {
			network.Network = cfg.Network
			cfg.Network = network
		}
		victim := c.Add("n3", "eu").Start()
		victim.WaitJoined()
		c.WaitVoters(3)
		_, found := watchDropouts(t, victim)
		network.stalls.Add(1)
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			if since := victim.Get().SinceRenewal(); since > 2500*time.Millisecond || found.Load() != 0 {
				t.Fatalf("%d dropouts, and no renewal for %v", found.Load(), since)
			}
		}
	})
}

func TestSilentConnectionForEntriesCausesNoDropout(t *testing.T) {
	atEachPhase(t, func(t *testing.T, delay time.Duration) {
		c, network := clustertest.NewCluster(t), &stallingNetwork{}
		c.Configure = func(node string, cfg *cluster.Config) {
			if node == "n1" {
				network.Network = cfg.Network
				cfg.Network = network
			}
		}
		leader := c.Add("n1", "eu").Start().WaitJoined()
		followers := []*clustertest.Node{c.Add("n2", "eu").Start(), c.Add("n3", "eu").Start()}
		c.WaitVoters(3)
		_, foundAt2 := watchDropouts(t, followers[0])
		_, foundAt3 := watchDropouts(t, followers[1])
		time.Sleep(delay)
		network.stallsLargeWrite.Store(true)
		if err := leader.PutRecord(t.Context(), "large", make([]byte, 8<<10)); err != nil {
			t.Fatal(err)
		}
		if network.stallsLargeWrite.Load() {
			t.Fatal("no connection is silent")
		}
		time.Sleep(10 * time.Second)
		if found := foundAt2.Load() + foundAt3.Load(); found != 0 {
			t.Errorf("%d dropouts", found)
		}
	})
}

func TestNodeWithoutAMajorityKnowsWhetherOthersMayServe(t *testing.T) {
	for name, othersAreDown := range map[string]bool{"the others are silent": false, "the others refuse connections": true} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, 3)
				c.WaitVoters(3)
				s, _ := watchDropouts(t, c.Node("n3"))
				if othersAreDown {
					c.Node("n1").Crash()
					c.Node("n2").Crash()
				} else {
					c.Partition([]string{"n3"})
				}
				time.Sleep(4 * time.Second)
				if d := s.Dropout(); d == nil || d.OthersMayServe == othersAreDown {
					t.Errorf("dropout %+v", d)
				}
			})
		})
	}
}
