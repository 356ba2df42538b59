//go:build e2e

package faultnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// checkReachable tests reachability by dialing a closed port. A reachable host refuses the connection; otherwise the dial
// times out.
func checkReachable(t *testing.T, from *Host, to netip.Addr, want bool) {
	t.Helper()
	timeout := 200 * time.Millisecond
	if want {
		timeout = time.Minute
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if _, err := from.Dial(ctx, "tcp", to.String()+":9"); errors.Is(err, syscall.ECONNREFUSED) != want {
		t.Errorf("dial %s from %s: %v, want reachable = %v", to, from.Name, err, want)
	}
}

func TestCutsDelaysAndAddresses(t *testing.T) {
	before := fmt.Sprint(net.InterfaceAddrs())
	n := New(t, 1, "a:us", "b:us", "c:eu")
	a, b, c := n.Host("a"), n.Host("b"), n.Host("c")
	n.SetPaths(func(_, _ *Host) netsim.Path { return netsim.Path{Delay: 20 * time.Millisecond} })
	start := time.Now()
	checkReachable(t, a, c.Addr, true)
	if took := time.Since(start); took < 40*time.Millisecond {
		t.Errorf("a round trip took %v, want at least 40ms", took)
	}

	n.Cut(c, a, b)
	floating := netip.MustParseAddr("10.77.1.1")
	testenv.Check(t, c.AddAddr(floating))
	checkReachable(t, a, floating, false)
	testenv.Check(t, b.AddAddr(floating))
	checkReachable(t, a, floating, true)

	n.Heal()
	old := c.Addr
	testenv.Check(t, c.SetAddr(floating.Next()))
	checkReachable(t, a, old, false)
	checkReachable(t, a, c.Addr, true)
	if after := fmt.Sprint(net.InterfaceAddrs()); after != before {
		t.Errorf("the machine's own addresses changed from %s to %s", before, after)
	}
}

func TestResetEndsAConnectionAtBothEnds(t *testing.T) {
	n := New(t, 1, "a:us", "b:us")
	a, b := n.Host("a"), n.Host("b")
	ln, err := b.Listen(b.Addr.String() + ":7000")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err := a.Dial(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	n.Reset(a, b)
	_, _ = client.Write([]byte("anything"))
	for name, conn := range map[string]net.Conn{"client": client, "server": server} {
		defer conn.Close()
		conn.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("the %s read %v, want a reset", name, err)
		}
	}
}

// The time that a packet waits for a limited link comes on top of the link's delay, even if that is longer.
func TestDistantLinkKeepsItsRateWithCubic(t *testing.T) {
	n := New(t, 1, "a:"+FRA, "b:"+SYD)
	a, b := n.Host("a"), n.Host("b")
	n.SetPaths(World{}.Path)
	n.LimitRate(a, b, 100_000)
	ln, err := b.Listen(b.Addr.String() + ":7000")
	testenv.Check(t, err)
	defer ln.Close()
	client, err := a.Dial(t.Context(), "tcp", ln.Addr().String())
	testenv.Check(t, err)
	defer client.Close()
	server, err := ln.Accept()
	testenv.Check(t, err)
	defer server.Close()

	began, data := time.Now(), make([]byte, 9000) // fits into TCP's first window
	_, err = client.Write(data)
	testenv.Check(t, err)
	_, err = io.ReadFull(server, data)
	testenv.Check(t, err)
	if took := time.Since(began); took < 230*time.Millisecond {
		t.Errorf("the data took %v, want 140ms for the distance and 90ms for its size", took)
	}
	for _, h := range n.Hosts {
		if out, err := h.Command("ss", "-tinH").Output(); !strings.Contains(string(out), "cubic") {
			t.Errorf("%s does not use cubic (error: %v): %s", h.Name, err, out)
		}
	}
}
