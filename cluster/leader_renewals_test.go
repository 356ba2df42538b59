package cluster_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
)

const transferLog = "most voters cannot renew their leases"

// firewall silences the connections that a node has dialed to one address. Those that its peers have dialed keep working.
type firewall struct {
	nodeport.Network
	blocked        atomic.Value // an address, or "" for none
	passesRequests atomic.Bool  // only the answers are lost
}

func (f *firewall) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := f.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &firewalledConn{Conn: conn, firewall: f, addr: addr}, nil
}

type firewalledConn struct {
	net.Conn
	firewall *firewall
	addr     string
}

func (c *firewalledConn) Write(p []byte) (int, error) {
	if c.firewall.blocked.Load() == c.addr && !c.firewall.passesRequests.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *firewalledConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if err != nil || c.firewall.blocked.Load() != c.addr {
			return n, err
		}
	}
}

// firewalledCluster has a firewall and a running DropoutDetector on each node.
type firewalledCluster struct {
	*clustertest.Cluster
	firewalls map[string]*firewall
}

func formWithFirewalls(t *testing.T) firewalledCluster {
	c := firewalledCluster{firewalls: map[string]*firewall{"n1": {}, "n2": {}, "n3": {}}}
	c.Cluster = formAcrossTheWorld(t, func(node string, cfg *cluster.Config) {
		c.firewalls[node].Network = cfg.Network
		cfg.Network = c.firewalls[node]
	})
	for _, n := range c.All() {
		watchDropouts(t, n)
	}
	t.Cleanup(c.unblock)
	time.Sleep(5 * time.Second) // the clock is simulated
	return c
}

func (c firewalledCluster) unblock() {
	for _, f := range c.firewalls {
		f.blocked.Store("")
	}
}

func (c firewalledCluster) blockCallsToLeader(from ...string) {
	for _, node := range from {
		c.firewalls[node].blocked.Store(c.Leader().Get().Lease().NodeAddr)
	}
}

func TestLeaderThatAnswersNoCallsIsReplacedWithinTheLeases(t *testing.T) {
	t.Run("the requests are lost", func(t *testing.T) { testLeaderIsReplaced(t, false) })
	t.Run("the answers are lost", func(t *testing.T) { testLeaderIsReplaced(t, true) })
}

func testLeaderIsReplaced(t *testing.T, passesRequests bool) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := formWithFirewalls(t)
		for _, f := range c.firewalls {
			f.passesRequests.Store(passesRequests)
		}
		c.blockCallsToLeader("n2", "n3")
		for began := time.Now(); time.Since(began) < 20*time.Second; time.Sleep(100 * time.Millisecond) {
			for _, node := range []string{"n2", "n3"} {
				if _, held := c.Node(node).Get().LeaseUntil(); !held {
					t.Fatalf("%s has lost its lease after %v", node, time.Since(began))
				}
			}
		}
		if n := strings.Count(c.Log(), "this node leads the cluster"); n != 2 {
			t.Errorf("the cluster has had %d leaders, want 2", n)
		}
		if !strings.Contains(c.Log(), transferLog) {
			t.Error("the log does not say why the leader has changed")
		}
	})
}

func TestLeaderStaysWhileMostVotersCanRenew(t *testing.T) {
	for name, fault := range map[string]func(firewalledCluster){
		"one follower's calls fail": func(c firewalledCluster) { c.blockCallsToLeader("n2") },
		"all calls fail for a moment": func(c firewalledCluster) {
			c.blockCallsToLeader("n2", "n3")
			time.Sleep(time.Second)
			c.unblock()
		},
		"one follower is dead, and then the other's calls fail": func(c firewalledCluster) {
			c.Node("n3").Kill()
			time.Sleep(15 * time.Second)
			c.blockCallsToLeader("n2")
		},
		"all disks are slow": func(c firewalledCluster) {
			for _, n := range c.All() {
				n.Disk.SetSyncDelay(500 * time.Millisecond)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := formWithFirewalls(t)
				fault(c)
				time.Sleep(20 * time.Second)
				if strings.Contains(c.Log(), transferLog) {
					t.Error("the leader has tried to hand over")
				}
			})
		})
	}
}
