package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// hostilePeer has passed authentication, but tries to act on behalf of other nodes.
var hostilePeer = nodeport.Peer{Claims: nodeport.Claims{NodeID: "n2"}, KeyHash: [32]byte{2}}

func TestNodeCannotActForAnother(t *testing.T) {
	n := startNode(t, Config{Link: func(context.Context, net.Conn, wire.LeaseID) { t.Error("a link was served") }})
	ctx := t.Context()
	key := n.gate.identity.KeyHash()
	for name, a := range map[string]*proposal{
		"a higher feature level":       newProposal(&placement.RaiseLevel{Level: placement.MaxLevel + 1}),
		"a lease of another node":      newProposal(&placement.OpenLease{NodeID: "n1", Key: hostilePeer.KeyHash, Level: 1}),
		"a lease with another's key":   newProposal(&placement.OpenLease{NodeID: "n2", Key: key, Level: 1}),
		"a request of another's lease": {Kind: proposeCommands, Commands: newProposal(&placement.Untaint{}).Commands, Request: placement.Request{Lease: n.LeaseID(), Counter: 1}},
		"a lease among other commands": newProposal(&placement.Untaint{}, &placement.OpenLease{NodeID: "n1", Key: key, Level: 1}),
	} {
		if rejectionReason(t, n, a) == "" {
			t.Errorf("%s: done", name)
		}
	}
	own := renewRequest{Lease: n.LeaseID(), Applied: 1, Server: "n1.1"}
	if _, err := n.leader.handleRenew(ctx, hostilePeer, own); codeOf(err) != codeDenied {
		t.Errorf("renewed the lease of another node: %v", err)
	}
	if _, err := n.leader.handleRemove(ctx, hostilePeer, removeRequest{Mode: removeLeave, Node: "n1", Lease: n.LeaseID()}); codeOf(err) != codeDenied {
		t.Errorf("left for another node: %v", err)
	}
	if _, err := n.admitter.handleJoin(ctx, hostilePeer, joinRequest{Server: "n1.1", NodeAddr: "127.0.0.1:9"}); err == nil {
		t.Error("moved the replica of another node to its own address")
	}
	n.expectLinkRejected(hostilePeer, n.LeaseID())
	if s, ok := n.Table().Lease(n.LeaseID()); !ok || s.Node != "n1" || len(n.Table().Leases()) != 1 {
		t.Errorf("leases are %+v", n.Table().Leases())
	}
}

// expectLinkRejected checks that the node rejects a link on which peer claims to hold the given lease.
func (r *testNode) expectLinkRejected(peer nodeport.Peer, from wire.LeaseID) {
	r.t.Helper()
	here, there := net.Pipe()
	defer here.Close()
	defer there.Close()
	go func() {
		head := binary.BigEndian.AppendUint64(nil, uint64(from))
		_, _ = there.Write(binary.BigEndian.AppendUint64(head, uint64(r.LeaseID())))
	}()
	if got, err := r.Links.readHeader(r.t.Context(), here, peer); err == nil {
		r.t.Errorf("a link of node lease %d was taken from %s", got, peer.NodeID)
	}
}

func TestANodeCannotMakeItselfAVoter(t *testing.T) {
	n := startNode(t, Config{})
	ctx := t.Context()
	from := hostilePeer
	from.Secret = n.keys.Primary().ID()
	req := joinRequest{RunID: "1", Cluster: n.state.get().Cluster, NodeAddr: "127.0.0.1:9", Level: placement.MaxLevel}
	first, err := n.admitter.handleJoin(ctx, from, req)
	if err != nil || first.Lease == 0 {
		t.Fatalf("join: %+v, %v", first, err)
	}
	if again, err := n.admitter.handleJoin(ctx, from, req); err != nil || again.joinGrant != first.joinGrant {
		t.Errorf("repeated join: %+v, %v", again, err)
	}
	if err := n.leader.reconcileVoters(ctx); err != nil {
		t.Error(err)
	}
	for _, s := range n.replica.Load().Servers() {
		if nodeOf(s.ID) != "n1" && s.Voter {
			t.Errorf("%s votes", s.ID)
		}
	}
}

// Proves rule membership.2.
func TestAClusterIsFormedOnce(t *testing.T) {
	dir, _ := populateDataDir(t)
	n := startNode(t, Config{DataDir: dir})
	before := n.Table().Incarnation()
	form := newProposal(&placement.Form{Generation: 1 << 20, Name: "mine"})
	if rejectionReason(t, n, form) == "" {
		t.Error("another node has it formed again")
	}
	if r, err := n.commit(t.Context(), &placement.Form{Generation: 1 << 20, Name: "mine"}); err == nil && r.Outcome == placement.Done {
		t.Error("the node itself formed it again")
	}
	if c := n.Table().Cluster(); c.Incarnation != before || c.Name == "mine" {
		t.Errorf("it was formed again, as %+v", c)
	}
	n.mustStop()
	if err := os.Remove(filepath.Join(dir, nodeDir, stateFile)); err != nil {
		t.Fatal(err)
	}
	if again, err := openIn(t, dir); err == nil {
		_ = again.Close()
		t.Error("a cluster was formed where there is a table of one")
	} else {
		t.Log(err)
	}
}

// listFiles returns all files in dir, and the subset that other users could open.
func listFiles(t *testing.T, dir string) (files, open []string) {
	t.Helper()
	shut := map[string]bool{} // directories that other users cannot enter
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		st, err := d.Info()
		private := err == nil && (st.Mode().Perm()&0o077 == 0 || shut[filepath.Dir(path)])
		switch {
		case d.IsDir():
			shut[path] = private
		case !private:
			open = append(open, path)
			fallthrough
		default:
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files, open
}

// A node's files are accessible only to their owner. Open rejects wider permissions and symbolic links.
func TestFilesOfTheClusterArePrivate(t *testing.T) {
	dir, _ := populateDataDir(t)
	if err := os.Chmod(dir, 0o755); err != nil { // an operator may create the directory with this mode
		t.Fatal(err)
	}
	files, open := listFiles(t, dir)
	if len(open) > 0 {
		t.Errorf("others may open %v", open)
	}
	refused := func(path, how string) {
		t.Helper()
		n, err := openIn(t, dir)
		if err == nil {
			_ = n.Close()
			t.Errorf("%s, %s: opened", path, how)
		} else if !strings.Contains(err.Error(), "chmod") && !strings.Contains(err.Error(), "link") {
			t.Errorf("%s, %s: %v", path, how, err)
		}
	}
	seen := 0
	for _, path := range files {
		if filepath.Base(filepath.Dir(path)) != nodeDir {
			continue // TestSecretsOthersMayReadAreRefused covers the Raft files
		}
		seen++
		if err := os.Chmod(path, 0o640); err != nil {
			t.Fatal(err)
		}
		refused(path, "mode 0640")
		if err := errors.Join(os.Chmod(path, 0o600), os.Rename(path, path+".real"), os.Symlink(path+".real", path)); err != nil {
			t.Fatal(err)
		}
		refused(path, "a link")
		if err := os.Rename(path+".real", path); err != nil {
			t.Fatal(err)
		}
	}
	if seen < 3 { // expect at least the state file, the node key and the cluster's key file
		t.Errorf("%d files of %v were tried", seen, files)
	}
	if _, err := trust.LoadKeys(filepath.Join(dir, nodeDir, clusterKeyFile)); err != nil {
		t.Error(err)
	}
	startNode(t, Config{DataDir: dir}).mustStop()
}

// Proves rule membership.8.
func TestKeyFileIsSentForAnInviteOnly(t *testing.T) {
	n := startNode(t, Config{})
	invite, _, err := n.Invites.Create(t.Context(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	from := hostilePeer
	for _, from.Secret = range []trust.KeyID{"", "dropped", n.keys.Primary().ID(), invite.Secret.ID()} {
		resp, err := n.admitter.handleJoin(t.Context(), from, joinRequest{Probe: true, Cluster: n.state.get().Cluster, NodeAddr: "127.0.0.1:9"})
		if err != nil || (resp.KeyFile != nil) != (from.Secret == invite.Secret.ID()) {
			t.Errorf("secret %q: got %d bytes, %v", from.Secret, len(resp.KeyFile), err)
		}
	}
}
