package cluster_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/trust"
)

func invite(t *testing.T, n *clustertest.Node, ttl time.Duration) *trust.Invite {
	t.Helper()
	i, _, err := n.Get().Invites.Create(t.Context(), ttl)
	if err != nil {
		t.Fatal(err)
	}
	if i, err = trust.ParseInvite(i.Reveal()); err != nil {
		t.Fatal(err)
	}
	return i
}

// useInvites configures the named nodes to join with an invite instead of the key file.
func useInvites(c *clustertest.Cluster, invites map[string]*trust.Invite) {
	c.Configure = func(node string, cfg *cluster.Config) {
		if i := invites[node]; i != nil {
			cfg.Keys, cfg.Invite, cfg.Join = nil, i, i.Addrs
		}
	}
}

// Rule membership.8: An invite admits one node, until it expires. After a restart, that node uses its key file. `revoke` and
// `key drop` cancel all invites.
func TestInviteLetsOneNodeJoin(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		i := invite(t, c.Follower(), time.Hour)
		first, second := c.Add("n3", "eu"), c.Add("n4", "eu")
		useInvites(c, map[string]*trust.Invite{"n3": i, "n4": i})
		first.Start().WaitJoined()
		file := filepath.Join(first.Dir, "node", "cluster.key")
		if text, err := os.ReadFile(file); err != nil || string(text) != string(c.Keys.File()) {
			t.Errorf("the node's key file differs from the cluster's, %v", err)
		}
		if err := second.Start().WaitExit(); err == nil || !strings.Contains(err.Error(), `node "n3" has already used it`) {
			t.Errorf("a second node: %v", err)
		}
		first.Restart().WaitJoined()
		first.Crash()
		if err := os.Remove(file); err != nil { // as if the join response with the key file had been lost
			t.Fatal(err)
		}
		first.Start().WaitJoined()
		c.WaitUntil("the nodes gossip with the same keys", func() bool { return len(first.Get().Members()) == 3 })
		for _, secret := range []trust.Secret{i.Secret, c.Keys.Primary()} {
			if strings.Contains(c.Log(), secret.Reveal()) {
				t.Error("the log has a secret")
			}
		}
	})
}

// Proves rule membership.8.
func TestNodesThatShareAnInviteDoNotBothJoin(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		i := invite(t, c.Leader(), time.Hour)
		other := *i
		other.Addrs = []string{i.Addrs[1], i.Addrs[0]}
		both := []*clustertest.Node{c.Add("n3", "eu"), c.Add("n4", "eu")}
		useInvites(c, map[string]*trust.Invite{"n3": i, "n4": &other})
		for _, n := range both {
			n.Start()
		}
		c.WaitUntil("one of them is refused", func() bool { return both[0].Err() != nil || both[1].Err() != nil })
		if both[0].Err() != nil {
			both[0], both[1] = both[1], both[0]
		}
		both[0].WaitJoined()
		if err := both[1].WaitExit(); !strings.Contains(err.Error(), "already used") {
			t.Error(err)
		}
	})
}

// Proves rule membership.8.
func TestInviteExpires(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		i := invite(t, c.Leader(), cluster.MinInviteTTL)
		late := c.Add("n2", "eu")
		useInvites(c, map[string]*trust.Invite{"n2": i})
		time.Sleep(cluster.MinInviteTTL + time.Second)
		if err := late.Start().WaitExit(); err == nil || !strings.Contains(err.Error(), "it expired at ") {
			t.Errorf("a late node: %v", err)
		}
		for _, ttl := range []time.Duration{-1, 0, cluster.MinInviteTTL - 1, cluster.MaxInviteTTL + 1} {
			if _, _, err := c.Leader().Get().Invites.Create(t.Context(), ttl); !errors.Is(err, cluster.ErrInviteTTL) {
				t.Errorf("an invite for %v: %v", ttl, err)
			}
		}
	})
}

// Revoking a node cancels all invites, because the revoked node may know their secrets.
//
// Proves rule membership.8.
func TestRevokeCancelsInvites(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		i, revoked := invite(t, c.Leader(), time.Hour), c.Follower()
		revoked.Crash()
		if err := c.Leader().Get().Revoke(t.Context(), revoked.Name); err != nil {
			t.Fatal(err)
		}
		expectInviteRejected(t, c, i)
	})
}

// Proves rule membership.8.
func TestDroppedSecretCancelsInvites(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		n, old := c.Leader().Get(), c.Keys.Primary().ID()
		i := invite(t, c.Leader(), time.Hour)
		id, err := n.Rotation.Add(t.Context(), nil)
		if err == nil {
			err = n.Rotation.Use(t.Context(), id)
		}
		if err == nil {
			err = n.Rotation.Drop(t.Context(), old)
		}
		if err != nil {
			t.Fatal(err)
		}
		expectInviteRejected(t, c, i)
		later := c.Add("later", "eu")
		useInvites(c, map[string]*trust.Invite{"later": invite(t, c.Leader(), time.Hour)})
		later.Start().WaitJoined()
		if text, err := os.ReadFile(filepath.Join(later.Dir, "node", "cluster.key")); err != nil || string(text) != string(c.Keys.File()) {
			t.Errorf("the node's key file differs from the cluster's, %v", err)
		}
	})
}

// expectInviteRejected checks that a node with invite i is rejected and receives no key file.
func expectInviteRejected(t *testing.T, c *clustertest.Cluster, i *trust.Invite) {
	t.Helper()
	n := c.Add("uninvited", "eu")
	useInvites(c, map[string]*trust.Invite{"uninvited": i})
	if err := n.Start().WaitExit(); err == nil || !strings.Contains(err.Error(), "it was cancelled") {
		t.Errorf("the node stopped with %v", err)
	}
	if _, err := os.Lstat(filepath.Join(n.Dir, "node", "cluster.key")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the node has a key file: %v", err)
	}
}

func TestNodeOfAnotherClusterDoesNotUseAnInvite(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		i := invite(t, c.Leader(), time.Hour)
		n := c.Add("alone", "eu")
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Keys, cfg.Join = nil, nil }
		own := n.Start().WaitJoined().Table().Cluster().Name
		n.Crash()
		same := *i
		same.Cluster = own
		for _, i := range []*trust.Invite{i, &same} {
			useInvites(c, map[string]*trust.Invite{"alone": i})
			if _, err := n.Open(); err == nil || !strings.Contains(err.Error(), "start with an empty data directory") {
				t.Errorf("an invite for cluster %s: %v", i.Cluster, err)
			}
		}
	})
}

// An invited node never bootstraps, even with BootstrapExpect. The invite's secret must not become the secret of a cluster.
func TestInvitedNodeFormsNoCluster(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		n := c.Leader()
		i := invite(t, n, time.Hour)
		n.Kill()
		n.Dir = t.TempDir()
		c.Configure = func(_ string, cfg *cluster.Config) {
			cfg.Keys, cfg.Invite, cfg.Join, cfg.BootstrapExpect = nil, i, i.Addrs, 1
		}
		n.Start()
		time.Sleep(time.Second)
		if _, err := os.Lstat(filepath.Join(n.Dir, "node", "member")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the node has formed a cluster: %v", err)
		}
	})
}

// A restarted member cannot look up invites until its cluster has a leader again.
func TestInvitedNodeWaitsForAQuorum(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		useInvites(c, map[string]*trust.Invite{"n4": invite(t, c.Leader(), time.Hour)})
		for _, n := range c.All() {
			n.Crash()
		}
		c.Node("n1").Start()
		invited := c.Add("n4", "eu").Start()
		time.Sleep(20 * time.Second)
		c.Node("n2").Start().WaitJoined()
		invited.WaitJoined()
	})
}

// An invited node rejects connections, because it has no cluster secret yet. The cluster's only member must still be able to
// restart.
func TestLoneNodeRestartsWhileAnInvitedNodeWaitsAtItsJoinAddress(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		lone, invited := c.Node("n1"), c.Add("n2", "eu")
		useInvites(c, map[string]*trust.Invite{"n2": invite(t, lone, time.Hour)})
		lone.Crash()
		invited.Start()
		lone.Join = []string{invited.Host.Addr(clustertest.NodePort)}
		lone.Start().WaitJoined()
		invited.WaitJoined()
	})
}
