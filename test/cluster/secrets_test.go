//go:build e2e

package cluster

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule 21.4: Every node can look up every login, even if the node that handled it is gone. A node catches up after an outage.
//
// A user identity must be replicated to the other nodes and survive their restarts.
func TestFakeTimeLoginIsFoundWhenItsNodeIsGone(t *testing.T) {
	startInFakeTime(t, func(t *testing.T, w *scenario) {
		app := harness.NewApp("logins")
		origin := w.randomNode()
		others := w.nodes.Running(origin)
		harness.Backend{App: app, Name: "backend-1"}.Attach(t, origin)
		_, user := app.Login(t, origin, "Annabel")
		hasLogin := func(n *harness.Node) bool {
			status, body := n.Get("/users/"+user, "")
			return status == http.StatusOK && strings.Contains(body, "Annabel")
		}
		harness.WaitFor(t, "a first replica of the login", func() bool { return slices.ContainsFunc(others, hasLogin) })
		origin.Kill()
		harness.WaitWithin(t, 10*time.Second, "all nodes to have the login", func() bool { return others.All(hasLogin) })
		others[1].Kill()
		others[1].Start()
		origin.Start()
		others[0].Kill()
		if !hasLogin(others[1]) {
			t.Error("the login is missing after a restart")
		}
	})
}

// The `trunkline key` commands rotate the cluster's secret under load without breaking a connection. Afterwards, a node with
// the old secret cannot join.
func TestKeyCommandsBreakNoConnection(t *testing.T) {
	w := startScenario(t)
	l := w.startWorkload(workloadConfig{backends: 2, players: 9, roomsMayMove: true})
	late := w.nodes[2]
	oldKey, began, breaks := late.Key(), time.Now(), linkBreaks(late)
	// Retry each command, because it fails until all nodes have applied the previous key change.
	step := func(args ...string) (out []byte) {
		harness.Retry(t, harness.Timeout, func() (err error) {
			out, err = w.randomNode().CLI(args...)
			return err
		})
		return out
	}
	for range testenv.Scale(1, 5) {
		keys, err := late.AdminAPI().Keys(t.Context())
		if err != nil || len(keys.Keys) != 1 {
			t.Fatalf("keys = %+v (%v), want one", keys, err)
		}
		var added struct{ ID string }
		harness.Check(t, json.Unmarshal(step("key", "add", "--json"), &added))
		step("key", "use", added.ID)
		step("key", "drop", "--yes", keys.Keys[0].ID)
	}
	time.Sleep(2 * time.Second) // nothing may break while the nodes gossip with the new secret
	if now := linkBreaks(late); now != breaks {
		t.Errorf("%d links broke", now-breaks)
	}
	l.checkNoDisconnect(began)
	harness.WaitFor(t, "all nodes to be live", w.nodes.AllLive)
	if !w.nodes.All(func(n *harness.Node) bool { return n.Metric("trunkline_node_joins_rejected_total") == 0 }) {
		t.Error("a node rejected a peer")
	}

	newKey := late.Key()
	late.Kill()
	harness.Check(t, os.RemoveAll(late.DataDir))
	runCLI(t, w.nodes[0], "force-remove", "--yes", late.Name)
	late.SetKey(oldKey)
	checkCannotJoin(t, late)
	late.SetKey(newKey)
	late.Start()
	l.verify()
}

func linkBreaks(n *harness.Node) (breaks uint64) {
	for _, node := range n.ClusterStatus().Nodes {
		for _, link := range node.Links {
			breaks += link.Breaks
		}
	}
	return breaks
}

func checkCannotJoin(t *testing.T, n *harness.Node) {
	t.Helper()
	n.Launch()
	if harness.Poll(4*time.Second, n.Ready) {
		t.Error("a node joined with the wrong secret")
	}
	n.Kill()
}

// Rule membership.7: All nodes exclude a revoked node within 5 s.
//
// The other nodes close all their connections to a revoked node and prevent it from reconnecting.
func TestFakeTimeRevokedNodeIsOutWithinFiveSeconds(t *testing.T) {
	startInFakeTime(t, func(t *testing.T, w *scenario) {
		others, revoked := w.nodes[:2], w.nodes[2]
		l := w.startWorkload(workloadConfig{backends: 2, players: 6, tunnels: others.TunnelAddrs(), clientNodes: others, roomsMayMove: true})
		// The revoked node keeps dialing, so each check follows the sockets of one moment. A rejected handshake ends by itself.
		sockets := func() (found []string) {
			for _, n := range others {
				for _, ends := range n.Host.Memory.Streams() {
					if ends[1].IP.String() == revoked.IP && (ends[0].Port == 7947 || ends[1].Port == 7947) {
						found = append(found, fmt.Sprint(ends))
					}
				}
			}
			return found
		}
		areClosed := func(earlier []string) bool {
			return !slices.ContainsFunc(sockets(), func(socket string) bool { return slices.Contains(earlier, socket) })
		}
		before := sockets()
		if len(before) == 0 {
			t.Fatal("found no sockets before the revocation")
		}
		runCLI(t, others[0], "revoke", "--yes", revoked.Name)
		harness.WaitWithin(t, 5*time.Second, "the node to be disconnected", func() bool {
			return areClosed(before) && others.All(func(n *harness.Node) bool { return n.Members()[revoked.Name].Status == "revoked" })
		})
		harness.WaitWithin(t, 10*time.Second, "the node to fail its health check", func() bool { return !revoked.Ready() })
		time.Sleep(15 * time.Second) // the revoked node has this long to get a lasting connection
		later := sockets()
		harness.WaitWithin(t, 5*time.Second, "the node's new connections to be rejected", func() bool { return areClosed(later) })
		revoked.Kill()
		l.waitCreate(others[0])
		l.verify()
	})
}

// A node that receives garbage on its node and gossip ports must not use much memory, flood its log or delay its clients.
func TestClusterPortsRejectOutsiders(t *testing.T) {
	w := newScenario(t, oneRegion)
	w.nodes[:2].Start()
	victim, outsider := w.nodes[0], w.nodes[2]
	l := w.startWorkload(workloadConfig{backends: 2, players: 6})
	checkMemory, lines, began := victim.WatchMemory(256), strings.Count(victim.Log(), "\n"), time.Now()
	dial := func(network, port string) net.Conn {
		conn, err := outsider.Host.Dial(t.Context(), network, victim.IP+":"+port)
		harness.Check(t, err)
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	noise, udp := make([]byte, 1400), dial("udp", "7946")
	for range testenv.Scale(2000, 50_000) {
		rand.Read(noise)
		udp.Write(noise)
	}
	for range testenv.Scale(20, 200) {
		for _, prefix := range []string{string(noise), "\xff\xff\xff\xff\x02", "\x01\xff\xff\xff\xff", "\x16\x03\x01\xff\xff", "GET / HTTP/1.1\r\nHost: x\r\n\r\n", ""} {
			io.WriteString(dial("tcp", "7947"), prefix)
			io.WriteString(dial("tcp", "7946"), prefix)
		}
	}
	// A TLS client without a certificate must be rejected for every connection kind: Raft (1), link (3) and unknown (9).
	for _, kind := range []byte{1, 3, 9} {
		c := tls.Client(dial("tcp", "7947"), &tls.Config{InsecureSkipVerify: true})
		c.SetDeadline(time.Now().Add(10 * time.Second))
		c.Write(append([]byte{kind}, noise...))
		if n, err := c.Read(make([]byte, 100)); err == nil {
			t.Errorf("connection kind %d without a certificate received %d bytes", kind, n)
		}
	}
	l.waitForReplies()
	l.checkNoPause(began, slices.Collect(maps.Keys(l.players)))
	checkMemory()
	if added := strings.Count(victim.Log(), "\n") - lines; added > 200 {
		t.Errorf("the attack caused %d log lines", added)
	}

	outsider.GenerateKey()
	checkCannotJoin(t, outsider)
	if status := victim.Members()[outsider.Name].Status; status == "live" || status == "suspect" {
		t.Errorf("a node with the wrong secret is listed as %s", status)
	}
	harness.Check(t, os.Chmod(outsider.KeyFile, 0o644))
	outsider.Launch()
	if outsider.Wait() == nil || !strings.Contains(outsider.Log(), "chmod 600") {
		t.Error("a node with a world-readable key file must exit and suggest chmod 600")
	}
	l.verify()
}
