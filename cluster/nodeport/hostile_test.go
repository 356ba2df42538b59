package nodeport_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"net"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

func clientTLS(t testing.TB, raw net.Conn, conf *tls.Config) *tls.Conn {
	t.Helper()
	t.Cleanup(func() { _ = raw.Close() })
	c := tls.Client(raw, conf)
	if err := c.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNonTLSConnectionsAreClosed(t *testing.T) {
	onEachNetwork(t, func(t *testing.T, here, there nodeport.Network) {
		b := startPort(t, config(there, "b"))
		noise := make([]byte, 4096)
		_, _ = rand.Read(noise)
		noise[0] = 0x80
		for i, text := range []string{"GET / HTTP/1.1\r\n\r\n", "\x00\x00\x00\x01", "\x16\x7f", "\x02", string(noise)} {
			c := must(here.Dial(t.Context(), b.Addr().String()))
			_, _ = c.Write([]byte(text))
			expectClosed(t, c)
			_ = c.Close()
			waitRejected(t, b, nodeport.NotTLS, uint64(i+1))
		}
	})
}

func TestNonTLSConnectionsUseLittleMemory(t *testing.T) {
	b := startPort(t, config(nodeport.OS(), "b"))
	record := []byte("\x80\xff\xff\xff\xff\xff\xff\xff\xff")
	const rounds = 200
	var buf [1]byte
	connect := func() {
		c := must(net.Dial("tcp", b.Addr().String()))
		_, _ = c.Write(record)
		_, _ = c.Read(buf[:])
		_ = c.Close()
	}
	connect()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range rounds {
		connect()
	}
	waitRejected(t, b, nodeport.NotTLS, rounds+1)
	runtime.ReadMemStats(&after)
	// The allocations include the goroutines and TLS state of both ends of the connection.
	if each := (after.TotalAlloc - before.TotalAlloc) / rounds; each > 16<<10 {
		t.Errorf("each connection allocated %d bytes, want at most 16 KiB", each)
	}
}

func TestALongHandshakeIsClosed(t *testing.T) {
	b := startPort(t, config(nodeport.OS(), "b"))
	c := must(net.Dial("tcp", b.Addr().String()))
	defer c.Close()
	first := true
	for {
		record := make([]byte, 5+16384)
		copy(record, []byte{0x16, 3, 1, 0x40, 0x00})
		if first { // declare a ClientHello of 60,000 bytes
			copy(record[5:], []byte{1, 0, 0xea, 0x60})
		}
		first = false
		if _, err := c.Write(record); err != nil {
			break
		}
		if b.Rejected(nodeport.TooLarge) > 0 {
			break
		}
	}
	waitRejected(t, b, nodeport.TooLarge, 1)
}

func TestAnUnknownKindIsClosed(t *testing.T) {
	b, from := startPort(t, config(nodeport.OS(), "b")), startPort(t, config(nodeport.OS(), "a"))
	for i, kind := range []nodeport.Kind{"", "other", nodeport.Raft} {
		expectClosed(t, must(from.Dial(t.Context(), b.Addr().String(), "b", kind)))
		waitRejected(t, b, nodeport.UnknownKind, uint64(i+1))
	}
}

func TestStalledConnectionsAreCut(t *testing.T) {
	for name, send := range map[string]func(t *testing.T, raw net.Conn){
		"nothing":       func(*testing.T, net.Conn) {},
		"one byte":      func(_ *testing.T, raw net.Conn) { _, _ = raw.Write([]byte{0x16}) },
		"half a record": func(_ *testing.T, raw net.Conn) { _, _ = raw.Write([]byte{0x16, 3, 1, 0x40, 0, 1}) },
		"one byte per second": func(_ *testing.T, raw net.Conn) {
			for _, b := range []byte{0x16, 3, 1, 0x40} {
				_, _ = raw.Write([]byte{b})
				time.Sleep(time.Second)
			}
		},
		"no hello": func(t *testing.T, raw net.Conn) { clientTLS(t, raw, newTLS()) },
		"half a hello": func(t *testing.T, raw net.Conn) {
			_, _ = clientTLS(t, raw, newTLS()).Write([]byte{0, 9, '{'})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := memnet.New(1)
				cfg := config(n.Host("b", "10.0.0.2"), "b")
				b := startPort(t, cfg)
				start := time.Now()
				raw := must(n.Host("a", "10.0.0.1").Dial(t.Context(), b.Addr().String()))
				defer raw.Close()
				send(t, raw)
				expectClosed(t, raw)
				if took := time.Since(start); took != nodeport.HandshakeTimeout {
					t.Errorf("closed after %v, want %v", took, nodeport.HandshakeTimeout)
				}
				synctest.Wait()
				if rejected, pending := b.Rejected(nodeport.Stalled), b.Pending(); rejected != 1 || pending != 0 {
					t.Errorf("%d rejected, %d pending", rejected, pending)
				}
			})
		})
	}
}

func TestJoinConnectionsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(1)
		cfg := config(n.Host("b", "10.0.0.2"), "b")
		b, from := startPort(t, cfg), startPort(t, config(n.Host("a", "10.0.0.1"), "a"))
		start := time.Now()
		c := must(from.Dial(t.Context(), b.Addr().String(), "", nodeport.Join))
		expectRead(t, c, "a\n")
		if _, err := c.Read(make([]byte, 1)); err == nil || time.Since(start) != nodeport.JoinLifetime {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
		synctest.Wait()
		if rejected, pending := b.Rejected(nodeport.Expired), b.Pending(); rejected != 1 || pending != 0 {
			t.Errorf("%d rejected, %d pending", rejected, pending)
		}
	})
}

// A node can connect even during a connection flood from its own IP address.
func TestNodeConnectsDuringAFlood(t *testing.T) { synctest.Test(t, nodeConnectsDuringAFlood) }

func nodeConnectsDuringAFlood(t *testing.T) {
	n := memnet.New(1)
	here, cfg := n.Host("a", "10.0.0.1"), config(n.Host("b", "10.0.0.2"), "b")
	n.SetAll(memnet.Path{Delay: time.Millisecond})
	var log logBuffer
	cfg.Log = log.logger()
	b, from := startPort(t, cfg), startPort(t, config(here, "a"))

	ctx, cancel := context.WithCancel(t.Context())
	var flood sync.WaitGroup
	defer flood.Wait()
	defer cancel()
	for range 8 { // each dial takes 2 ms, so the flood opens 4,000 connections per second
		flood.Go(func() {
			for ctx.Err() == nil {
				if c, err := here.Dial(ctx, b.Addr().String()); err == nil {
					_, _ = c.Write([]byte{0x16, 3, 1})
					t.Cleanup(func() { _ = c.Close() })
				}
			}
		})
	}
	waitRejected(t, b, nodeport.Evicted, 200)
	for range 20 {
		c, err := from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Link)
		if err != nil {
			t.Fatal(err)
		}
		expectRead(t, c, "a\n")
		if n := b.Pending(); n > nodeport.MaxPendingPerAddr {
			t.Errorf("%d pending connections of one address", n)
		}
	}
	if n := log.count("reason=evicted"); n != 1 {
		t.Errorf("%d log lines about evictions, want 1", n)
	}
}

func TestBusiestAddressIsEvictedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(1)
		cfg := config(n.Host("b", "10.0.0.2"), "b")
		b := startPort(t, cfg)
		crowd, few := n.Host("crowd", "10.0.1.1"), n.Host("few", "10.0.1.2")
		var conns []net.Conn
		dial := func(h *memnet.Host) net.Conn {
			c := must(h.Dial(t.Context(), b.Addr().String()))
			conns = append(conns, c)
			synctest.Wait()
			return c
		}
		open := func(c net.Conn) bool {
			_ = c.SetReadDeadline(time.Now().Add(time.Millisecond))
			_, err := c.Read(make([]byte, 1))
			late, ok := err.(net.Error)
			return ok && late.Timeout()
		}
		first := dial(few)
		for range nodeport.MaxPendingPerAddr + 14 {
			dial(crowd)
		}
		if !open(first) || b.Pending() != nodeport.MaxPendingPerAddr+1 || b.Rejected(nodeport.Evicted) != 14 {
			t.Errorf("after the crowd: open %v, %d pending, %d evicted", open(first), b.Pending(), b.Rejected(nodeport.Evicted))
		}
		for i := range nodeport.MaxPending - nodeport.MaxPendingPerAddr { // bring the total to MaxPending+1
			dial(n.Host(fmt.Sprint("late", i), fmt.Sprint("10.0.2.", i+1)))
		}
		if !open(first) || b.Pending() != nodeport.MaxPending || b.Rejected(nodeport.Evicted) != 15 {
			t.Errorf("after the late: open %v, %d pending, %d evicted", open(first), b.Pending(), b.Rejected(nodeport.Evicted))
		}
		for _, c := range conns {
			_ = c.Close()
		}
	})
}

func TestTheLogIsNotFlooded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(1)
		cfg := config(n.Host("b", "10.0.0.2"), "b")
		var log logBuffer
		cfg.Log = log.logger()
		b := startPort(t, cfg)
		h := n.Host("a", "10.0.0.1")
		connect := func(times int) {
			for range times {
				c := must(h.Dial(t.Context(), b.Addr().String()))
				_, _ = fmt.Fprint(c, "hello")
				expectClosed(t, c)
				_ = c.Close()
			}
			synctest.Wait()
		}
		connect(50)
		if n := log.count("not tls"); n != 1 {
			t.Errorf("%d lines for 50 refusals", n)
		}
		time.Sleep(10 * time.Second)
		connect(1)
		if log.count("reason=\"not tls\"") != 2 || log.count("suppressed=49") != 1 {
			t.Errorf("the log says %s", log.String())
		}
	})
}
