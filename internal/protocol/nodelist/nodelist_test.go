package nodelist

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// readyNode returns a node with two listeners, at port and port+1.
func readyNode(rtt time.Duration, port uint16, ips ...string) Node {
	n := Node{Addrs: make([][]netip.AddrPort, 2), Ready: true, RTT: rtt}
	for _, ip := range ips {
		for i := range n.Addrs {
			n.Addrs[i] = append(n.Addrs[i], netip.AddrPortFrom(netip.MustParseAddr(ip), port+uint16(i)))
		}
	}
	return n
}

func subscribe(t *testing.T, reached string) *Subscription {
	t.Helper()
	s := new(Subscription)
	if err := s.Start([]byte(reached)); err != nil {
		t.Fatal(err)
	}
	return s
}

// Proves rule 22.4.
func TestListHasTheListenerAndTheScopeThatTheSDKHasReached(t *testing.T) {
	self := readyNode(0, 70, "203.0.113.1", "2001:db8::1", "10.0.0.1", "127.0.0.1", "100.64.0.1")
	unready := readyNode(0, 70, "10.0.0.4")
	self.Self, unready.Ready = true, false
	var d Directory
	d.Set([]Node{self, unready, readyNode(time.Second, 70, "203.0.113.2", "10.0.0.2"), readyNode(0, 80, "2001:db8::3", "10.0.0.3")})
	for reached, want := range map[string]string{
		"10.0.0.1:70":      "10.0.0.3:80 10.0.0.2:70 10.0.0.4:70 10.0.0.1:70",
		"203.0.113.1:71":   "203.0.113.2:71 203.0.113.1:71",
		"[2001:db8::1]:70": "[2001:db8::3]:80 [2001:db8::1]:70",
		"127.0.0.1:70":     "127.0.0.1:70",
		"100.64.0.1:70":    "100.64.0.1:70",
		"10.0.0.9:70":      "", // a load balancer
		"10.0.0.1:443":     "", // a proxy on the node's machine
		"10.0.0.2:70":      "", // a proxy on another node's machine
	} {
		if got := string(subscribe(t, reached).Update(&d).Payload); got != want {
			t.Errorf("at %s: got %q, want %q", reached, got, want)
		}
	}
}

func TestOnlyAChangeIsSentAgain(t *testing.T) {
	self := readyNode(0, 70, "10.0.0.1")
	self.Self = true
	var d Directory
	s := subscribe(t, "10.0.0.1:70")
	for i, step := range []struct {
		nodes []Node
		want  string
	}{
		{[]Node{self}, "10.0.0.1:70"},
		{[]Node{self, readyNode(0, 70, "10.0.0.2")}, "10.0.0.2:70 10.0.0.1:70"},
		{[]Node{self, readyNode(time.Second, 70, "10.0.0.2")}, "no frame"},
		{[]Node{self}, "10.0.0.1:70"},
	} {
		d.Set(step.nodes)
		outdated, got := s.Outdated(&d), "no frame"
		if f := s.Update(&d); f != nil {
			got = string(f.Payload)
		}
		if got != step.want || outdated == (got == "no frame") {
			t.Errorf("step %d: got %q and outdated %t, want %q", i, got, outdated, step.want)
		}
	}
	if new(Subscription).Update(&d) != nil {
		t.Error("a connection got a list without asking")
	}
}

func TestSDKsSpreadOverALargeCluster(t *testing.T) {
	var nodes []Node
	for i := range 40 {
		nodes = append(nodes, readyNode(0, 70, fmt.Sprint("10.0.0.", i)))
	}
	nodes[1].Self = true
	var d Directory
	d.Set(nodes)
	first := map[netip.AddrPort]bool{}
	for range 50 {
		addrs, err := Parse(subscribe(t, "10.0.0.1:70").Update(&d).Payload)
		if err != nil || len(addrs) != wire.MaxNodes {
			t.Fatalf("got %v, %v", addrs, err)
		}
		first[addrs[0]] = true
	}
	if len(first) == 1 {
		t.Errorf("every list begins with %v", first)
	}
}

func TestInvalidRequestsAreRejected(t *testing.T) {
	for _, payload := range []string{"", "node", strings.Repeat(" 10.0.0.1:70", 2)[1:]} {
		if new(Subscription).Start([]byte(payload)) == nil {
			t.Errorf("%q was accepted", payload)
		}
	}
	if subscribe(t, "10.0.0.1:70").Start([]byte("10.0.0.1:71")) == nil {
		t.Error("a second request was accepted")
	}
}
