package client

import (
	"net/netip"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/nodelist"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestClientLearnsTheNodesAndTheirChanges(t *testing.T) {
	var directory nodelist.Directory
	node := func(addr string, self bool) nodelist.Node {
		return nodelist.Node{Addrs: [][]netip.AddrPort{{netip.MustParseAddrPort(addr)}}, Self: self, Ready: true}
	}
	self := node("10.0.0.1:1", true)
	directory.Set([]nodelist.Node{self})
	w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.Nodes = &directory })
	ask := func(features wire.Features) *nativeClient {
		tcp, connect := w.DialRaw(w.TCP), connectFrame(0, wire.ConnectBody{Room: []byte("a"), Token: []byte(goodToken)})
		_, _ = tcp.Write(append(wire.AppendHello(nil, wire.Hello{Min: 1, Max: 1, Features: features}), connect[wire.HelloSize:]...))
		n := &nativeClient{t: t, r: tcp}
		n.readHello()
		n.readFrame()
		w.awaitSession()
		_, _ = tcp.Write(wire.AppendFrame(nil, &wire.Frame{Type: wire.Nodes, Payload: []byte("10.0.0.1:1")}))
		return n
	}
	n := ask(wire.FeatureNodes)
	expect := func(want string) {
		t.Helper()
		if f := n.readFrame(); f.Type != wire.Nodes || string(f.Payload) != want {
			t.Fatalf("got %v %q, want the nodes %q", f.Type, f.Payload, want)
		}
	}
	expect("10.0.0.1:1")

	c := w.srv.wheel.all()[0]
	directory.Set([]nodelist.Node{self, node("10.0.0.2:1", false)})
	c.check(time.Now())
	expect("10.0.0.2:1 10.0.0.1:1")

	directory.Set([]nodelist.Node{self, node("10.0.0.3:1", false)})
	c.transport.queueControl(wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway})
	c.Flush()
	expect("10.0.0.3:1 10.0.0.1:1")

	if f := ask(0).readFrame(); f.Type != wire.Close || f.Code != wire.CodeProtocol {
		t.Errorf("a client without the feature got %v %d", f.Type, f.Code)
	}
}
