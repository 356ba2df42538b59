package cluster_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/trust"
)

// A follower must accept a rebuilt leader even though its stale table still has the leader's old key.
//
// Proves rule membership.3.
func TestNodeThatMissedAReplacementFollowsTheNewMachine(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 4)
		c.WaitVoters(3)
		var away, replaced *clustertest.Node
		for _, n := range c.All() {
			if !isVoter(c, n.Name) {
				away = n
			} else if n != c.Leader() {
				replaced = n
			}
		}
		var rest []string
		for _, n := range c.All() {
			if n != away {
				rest = append(rest, n.Name)
			}
		}
		lease := away.Get().LeaseID()
		c.Partition([]string{away.Name}, rest)
		replaced.Kill()
		if err := os.RemoveAll(replaced.Dir); err != nil {
			t.Fatal(err)
		}
		first := c.Node("n1") // n1 is the leader
		useInvites(c, map[string]*trust.Invite{replaced.Name: invite(t, first, time.Hour)})
		replaced.Start().WaitJoined()
		c.WaitUntil("the new machine leads", func() bool {
			for _, p := range first.Get().Peers() {
				if p.Node == replaced.Name && p.Voter && !p.Leader {
					_ = cluster.TransferLeadership(t.Context(), first.Get(), p.Server) // the next poll retries a failed transfer
				}
			}
			leader, _ := first.Get().Leader()
			return leader == replaced.Name
		})
		c.Heal()
		c.WaitUntil("the node that was cut off has a new lease", func() bool { return away.Get().LeaseID() > lease })
	})
}

// A replaced machine still has the cluster secret. Its old key must be rejected, even by a node that has lost its lease.
func TestReplacedMachineIsRejectedByANodeWithoutALease(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		replaced, follower := c.Node("n2"), c.Node("n3")
		old := cluster.Credentials(replaced.Get())
		replaced.Kill()
		if err := os.RemoveAll(replaced.Dir); err != nil {
			t.Fatal(err)
		}
		replaced.Start().WaitJoined()
		c.WaitConverged()
		c.Partition([]string{"n1", "n2"}, []string{"n3"})
		c.WaitUntil("the follower has no lease", func() bool {
			_, held := follower.Get().LeaseUntil()
			return !held
		})
		expectDial(t, old, follower, nodeport.Raft, "removed or replaced")
	})
}

// expectDial dials a node with the given credentials. If want is empty, the dial must succeed. Otherwise the error must
// contain want.
func expectDial(t *testing.T, from nodeport.Config, to *clustertest.Node, kind nodeport.Kind, want string) {
	t.Helper()
	from.Network, from.Authorize = to.Host, func(nodeport.Peer) error { return nil }
	conn, err := nodeport.New(from).Dial(t.Context(), to.Host.Addr(clustertest.NodePort), to.Name, kind)
	if err == nil {
		_ = conn.Close()
	}
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("dial %s for %s: got %v, want %q", to.Name, kind, err, want)
	}
}

func TestSecretDoesNotReplaceAPinnedKey(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		leader, own := c.Node("n1"), cluster.Credentials(c.Node("n2").Get())
		claims := own.Claims()
		claims.PinnedAt = 1 << 60 // pretends that the leader's table is stale
		own.Claims = func() nodeport.Claims { return claims }
		forged := own
		forged.Identity, _ = trust.OpenIdentity("")
		expectDial(t, own, leader, nodeport.Control, "")
		expectDial(t, forged, leader, nodeport.Control, "pinned to another key")
		claims.Incarnation[0]++
		expectDial(t, own, leader, nodeport.Raft, "another cluster")
		claims.Incarnation[0]--

		c.Node("n2").Crash()
		if err := leader.Get().Revoke(t.Context(), "n2"); err != nil {
			t.Fatal(err)
		}
		for _, kind := range []nodeport.Kind{nodeport.Raft, nodeport.Control, nodeport.Link, nodeport.Relay} {
			expectDial(t, own, leader, kind, "is revoked")
			expectDial(t, forged, leader, kind, "pinned to another key")
		}
	})
}

// A member that missed a secret rotation can still authenticate with its pinned key, but only until it leaves the cluster.
func TestPinnedKeyIsEnoughOnlyForMembers(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		n := c.Node("n2")
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Keys = trust.NewKeys(c.Keys.Name()) }
		old := cluster.Credentials(n.Restart().WaitJoined())
		if n.Get().Secrets().Primary() == c.Keys.Primary() {
			t.Error("the node has received the key file")
		}
		if err := n.Get().Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.Crash()
		time.Sleep(10 * time.Second) // wait for the lease from before the restart to expire
		for _, kind := range []nodeport.Kind{nodeport.Control, nodeport.Join} {
			expectDial(t, old, c.Node("n1"), kind, "no secret in common")
		}
	})
}

func TestRemovedNodeNeedsTheSecretToReturn(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		leader, stolen := c.Node("n1").Get(), c.Node("n2")
		stolen.Kill()
		c.WaitUntil("its lease has ended", func() bool { return len(leader.Table().Leases()) == 1 })
		if err := errors.Join(leader.Revoke(t.Context(), "n2"), leader.ForceRemove(t.Context(), "n2")); err != nil {
			t.Fatal(err)
		}
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Keys = trust.NewKeys(c.Keys.Name()) }
		stolen.Start()
		defer stolen.Kill()
		time.Sleep(20 * time.Second)
		if len(leader.Table().Leases()) != 1 {
			t.Error("the node has got a lease with its old key")
		}
	})
}

func TestJoiningNodeRejectsMembersWithoutAWarning(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		leader := c.Leader()
		invited, withKey := c.Add("n2", "eu"), c.Add("n3", "eu")
		useInvites(c, map[string]*trust.Invite{"n2": invite(t, leader, time.Hour)})
		unlock := cluster.LockServers(leader.Get()) // delays the join responses
		invited.Start()
		withKey.Start()
		time.Sleep(time.Second)
		member := cluster.Credentials(leader.Get())
		expectDial(t, member, invited, nodeport.Raft, "raft: node is still joining")
		expectDial(t, member, invited, nodeport.Link, "link: node is still joining")
		expectDial(t, member, withKey, nodeport.Control, "control: node is still joining")
		const warning = `level=WARN msg="node port`
		if strings.Contains(c.Log(), warning) {
			t.Error("a member's connection caused a warning")
		}
		member.Keys = trust.NewKeys(c.Keys.Name())
		expectDial(t, member, withKey, nodeport.Control, "no secret in common")
		c.WaitUntil("the wrong key causes a warning", func() bool { return strings.Contains(c.Log(), warning) })
		unlock()
		invited.WaitJoined()
		withKey.WaitJoined()
	})
}

type logHook func(line string)

func (h logHook) Write(line []byte) (int, error) {
	h(string(line))
	return len(line), nil
}

func TestLeaderKeepsTheAddressOfANodeDuringItsAdmission(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		leader, kept := c.Leader(), make(chan bool, 1)
		hook := logHook(func(line string) {
			if strings.Contains(line, "adding a replica") {
				addr, err := cluster.RefreshedPeerAddr(leader.Get(), "n2")
				kept <- addr != "" && err == nil
			}
		})
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Log = slog.New(slog.NewTextHandler(hook, nil)) }
		leader.Restart().WaitJoined()
		c.Add("n2", "eu").Start().WaitJoined()
		if len(kept) == 0 || !<-kept {
			t.Error("the leader had no address for the new replica")
		}
	})
}

func TestNewNodeWaitsForAnElectionBeforeItWarns(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		leaderless, n := c.Add("n2", "eu"), c.Add("n3", "eu")
		c.Partition([]string{"n1"}, []string{"n2", "n3"})
		n.Join = []string{leaderless.Host.Addr(clustertest.NodePort)}
		leaderless.Start()
		defer leaderless.Kill()
		n.Start()
		defer n.Kill()
		warned := func() bool { return strings.Contains(c.Log(), `yet; retrying" node=n3`) }
		time.Sleep(3 * time.Second)
		if warned() {
			t.Error("the node has warned before an election could finish")
		}
		c.WaitUntil("the node warns", warned)
	})
}
