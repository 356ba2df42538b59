package sdk

import (
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/nodelist"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// announce makes c list itself and the other nodes.
func (c *tunnelNode) announce(others ...*tunnelNode) {
	var nodes []nodelist.Node
	for _, n := range append(others, c) {
		nodes = append(nodes, nodelist.Node{Addrs: [][]netip.AddrPort{{netip.MustParseAddrPort(n.addr())}}, Self: n == c, Ready: true})
	}
	c.nodes.Set(nodes)
}

// awaitLearned waits until the backend has, or no longer has, the address of n.
func awaitLearned(t *testing.T, b *Backend, n *tunnelNode, want bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		_, learned, _ := b.connector.nodes.Learned()
		has := slices.Contains(learned, netip.MustParseAddrPort(n.addr()))
		if has == want {
			return
		}
	}
	t.Fatalf("the backend has learned %s: %t, want %t", n.addr(), !want, want)
}

func TestBackendWithOneAddressFollowsTheCluster(t *testing.T) {
	first, second, third := newTunnelNode(t), newTunnelNode(t), newTunnelNode(t)
	first.announce()
	second.announce(third)
	b, _ := runBackend(t, BackendConfig{Addrs: []string{first.addr()}, Plain: true}, Handlers{})
	old := first.nextTunnel(t)
	awaitLearned(t, b, first, true)

	first.announce(second)
	first.ln.Close()
	old.GoAway()
	old = second.nextTunnel(t)
	awaitLearned(t, b, first, false)

	second.ln.Close()
	old.raw.Close()
	third.nextTunnel(t)
}

func TestRejectionByALearnedNodeDoesNotStopTheBackend(t *testing.T) {
	own, foreign := newTunnelNode(t), newTunnelNode(t)
	own.announce(foreign)
	foreign.rejectReasons <- wire.CodeUnknownApp.String()
	b, _ := runBackend(t, BackendConfig{Addrs: []string{own.addr()}, Plain: true}, Handlers{})
	old := own.nextTunnel(t)
	awaitLearned(t, b, foreign, true)
	own.rejectReasons <- wire.CodeRestart.String()
	old.raw.Close()
	own.nextTunnel(t)
	if len(foreign.rejectReasons) > 0 {
		t.Error("the backend did not try the learned node")
	}
}

func TestBackendWithFixedAddrsLearnsNothing(t *testing.T) {
	own, other := newTunnelNode(t), newTunnelNode(t)
	own.announce(other)
	runBackend(t, BackendConfig{Addrs: []string{own.addr()}, Plain: true, FixedAddrs: true}, Handlers{})
	old := own.nextTunnel(t)
	if err := old.Probe(t.Context()); err != nil {
		t.Fatal(err)
	}
	old.GoAway()
	own.nextTunnel(t)
}

// acceptWithNodes accepts a client of own, and announces the other node.
func acceptWithNodes(t *testing.T, own, other *fakeNode) *nodeClient {
	t.Helper()
	peer, body := own.nextClient(t), wire.ConnectedBody{Room: 5, Next: 1, Down: 1}
	hello := wire.AppendHello(nil, wire.Hello{Min: 1, Max: 1, Features: wire.FeatureNodes})
	peer.write(wire.AppendFrame(hello, &wire.Frame{Type: wire.Connected, Payload: body.Append(nil)}))
	if f := peer.readFrame(); f.Type != wire.Nodes || string(f.Payload) != own.ln.Addr().String() {
		t.Fatalf("got %v %q, want the address that the client has reached", f.Type, f.Payload)
	}
	peer.send(wire.Frame{Type: wire.Nodes, Payload: []byte(other.ln.Addr().String() + " " + own.ln.Addr().String())})
	return peer
}

func TestRejectionByALearnedNodeDoesNotStopTheClient(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, code := range []wire.Code{wire.CodeBadToken, wire.CodeUnknownApp} {
			own, foreign, j := newFakeNode(t, false), newFakeNode(t, false), newEventLog()
			runClient(t, j, ClientConfig{Addrs: []string{own.addr()}})
			acceptWithNodes(t, own, foreign).send(wire.Frame{Type: wire.Close, Code: wire.CodeRestart})
			foreign.nextClient(t).write(wire.AppendFrame(wire.AppendHello(nil, wire.OurHello()), &wire.Frame{Type: wire.Close, Code: code}))
			own.nextClient(t).accept(1, 1)
			j.expect(t, "connected 5 resumed false", "disconnected", "connected 5 resumed true")
		}
	})
}

func TestClientWithOneAddressReachesALearnedNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, web := range []bool{false, true} {
			first, second, j := newFakeNode(t, web), newFakeNode(t, web), newEventLog()
			runClient(t, j, ClientConfig{Addrs: []string{first.addr()}})
			acceptWithNodes(t, first, second).send(wire.Frame{Type: wire.GoAway})
			second.nextClient(t).accept(1, 1)
			j.expect(t, "connected 5 resumed false", "disconnected", "connected 5 resumed true")
		}
	})
}

// Rule 22.4: An SDK that has reached a node directly also tries the other nodes. TLS verifies the configured name there. The
// SDK learns only addresses of the same kind: loopback, private or public. The JavaScript, C#, C and Godot clients try only
// their configured addresses.
//
// The node's certificate is valid for example.com, and for the learned IP address.
func TestTLSVerifiesTheConfiguredNameAtALearnedAddress(t *testing.T) {
	server, roots := testnet.TLS()
	listen := func(web bool) netip.AddrPort {
		ln, err := tls.Listen("tcp", "127.0.0.1:0", server)
		if err != nil {
			t.Fatal(err)
		}
		serveNode(t, ln, web)
		return ln.Addr().(*net.TCPAddr).AddrPort()
	}
	stream, web := listen(false), listen(true)
	for name, valid := range map[string]bool{"example.com:1": true, "other.test:1": false} {
		b, err := NewBackend(BackendConfig{Addrs: []string{name}, Secret: "s", RootCAs: roots}, Handlers{})
		if err != nil {
			t.Fatal(err)
		}
		nc, err := b.connector.dial(t.Context(), name, stream)
		if (dial.Result[net.Conn]{Conn: nc, Err: err}).Discard(); valid != (err == nil) {
			t.Errorf("a backend of %s: %v", name, err)
		}
		for url, at := range map[string]netip.AddrPort{"tls://" + name: stream, "wss://" + name: web} {
			c, err := NewClient(ClientConfig{Addrs: []string{url}, App: testApp, Room: "5", RootCAs: roots})
			if err != nil {
				t.Fatal(err)
			}
			conn, err := c.dialer.Connect(t.Context(), url, at)
			if (dial.Result[dial.Transport]{Conn: conn, Err: err}).Discard(); valid != (err == nil) {
				t.Errorf("a client of %s: %v", url, err)
			}
		}
	}
}

func TestBackendWithRoomsRetriesOften(t *testing.T) {
	b := newDialSchedule([]string{"a"}, true)
	b.urgent = true
	for range 10 {
		if _, wait := b.next(); wait > maxUrgentBackoff || b.timeout != initialDialTimeout {
			t.Fatalf("the backend waits %v, and dials for %v", wait, b.timeout)
		}
		b.recordDial(nil)
	}
}
