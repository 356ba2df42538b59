package nodeport_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestConnectionsAreRoutedByKind(t *testing.T) {
	onEachNetwork(t, func(t *testing.T, here, there nodeport.Network) {
		cfg := config(there, "b")
		b := startPort(t, cfg)
		raft := b.Listener(nodeport.Raft)
		from := startPort(t, config(here, "a"))

		for _, kind := range []nodeport.Kind{nodeport.Control, nodeport.Link} {
			c, err := from.Dial(t.Context(), b.Addr().String(), "b", kind)
			if err != nil {
				t.Fatal(err)
			}
			expectRead(t, c, "a\n")
			if _, err := io.WriteString(c, "hello"); err != nil {
				t.Fatal(err)
			}
			expectRead(t, c, "hello")
			if peer := nodeport.PeerOf(c); peer.NodeID != "b" || peer.KeyHash == [32]byte{} {
				t.Errorf("the other end is %+v", peer)
			}
		}

		out, err := from.Dial(t.Context(), b.Addr().String(), "", nodeport.Raft)
		if err != nil {
			t.Fatal(err)
		}
		in, err := raft.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if peer := nodeport.PeerOf(in); peer.NodeID != "a" {
			t.Errorf("raft's connection comes from %+v", peer)
		}
		if open, pending := b.Stats().Open.Load(), b.Pending(); open != 3 || pending != 0 {
			t.Errorf("%d open, %d pending", open, pending)
		}
		_ = in.Close()
		expectClosed(t, out)

		join, err := from.Dial(t.Context(), b.Addr().String(), "", nodeport.Join)
		if err != nil {
			t.Fatal(err)
		}
		expectRead(t, join, "a\n")
		if n := b.Pending(); n != 1 {
			t.Errorf("%d pending connections, want 1", n)
		}
		_ = raft.Close()
		if _, err := raft.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("accept on a closed listener: %v", err)
		}
	})
}

func TestDialRejectsAnUnexpectedNode(t *testing.T) {
	onEachNetwork(t, func(t *testing.T, here, there nodeport.Network) {
		b := startPort(t, config(there, "b"))
		from := startPort(t, config(here, "a"))
		if _, err := from.Dial(t.Context(), b.Addr().String(), "c", nodeport.Raft); err == nil || !strings.Contains(err.Error(), `reached node "b"`) {
			t.Errorf("dial of the wrong node: %v", err)
		}
		if n := from.Stats(); n.DialFailed.Load() != 1 || n.Open.Load() != 0 {
			t.Errorf("%d failed dials, %d open", n.DialFailed.Load(), n.Open.Load())
		}
	})
}

func TestDialTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(1)
		here, there := n.Host("a", "10.0.0.1"), n.Host("b", "10.0.0.2")
		silent := must(there.Listen(":1")) // never responds
		defer silent.Close()
		cfg := config(here, "a")
		from := startPort(t, cfg)
		start := time.Now()
		if _, err := from.Dial(t.Context(), there.Addr(1), "b", nodeport.Raft); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a silent peer: %v", err)
		}
		if took := time.Since(start); took != nodeport.DialTimeout {
			t.Errorf("it took %v", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start = time.Now()
		if _, err := from.Dial(ctx, there.Addr(1), "b", nodeport.Raft); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Second {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
	})
}

// Proves rule membership.7.
func TestReauthorizeClosesAllConnectionsOfANode(t *testing.T) {
	onEachNetwork(t, func(t *testing.T, here, there nodeport.Network) {
		cfg := config(there, "b")
		var revoked atomic.Bool
		cfg.Authorize = func(p nodeport.Peer) error {
			if p.NodeID == "a" && revoked.Load() {
				return errors.New("revoked")
			}
			return nil
		}
		b := startPort(t, cfg)
		cfg = config(here, "a")
		bad := startPort(t, cfg)
		good := startPort(t, config(here, "c"))
		dial := func(from, to *nodeport.Port, kind nodeport.Kind, greeting string) net.Conn {
			c, err := from.Dial(t.Context(), to.Addr().String(), "", kind)
			if err != nil {
				t.Fatal(err)
			}
			expectRead(t, c, greeting)
			return c
		}
		in := dial(bad, b, nodeport.Control, "a\n")
		out := dial(b, bad, nodeport.Link, "b\n")
		other := dial(good, b, nodeport.Control, "c\n")

		revoked.Store(true)
		b.Reauthorize()
		expectClosed(t, in)
		expectClosed(t, out)
		if _, err := io.WriteString(other, "still"); err != nil {
			t.Fatal(err)
		}
		expectRead(t, other, "still")
		if n := b.Stats().Cut.Load(); n != 2 {
			t.Errorf("%d connections cut, want 2", n)
		}
	})
}

func TestRevocationDuringAHandshakeRejectsIt(t *testing.T) {
	cfg := config(nodeport.OS(), "b")
	var revoked atomic.Bool
	cfg.Authorize = func(nodeport.Peer) error {
		if revoked.Swap(true) {
			return errors.New("revoked")
		}
		return nil
	}
	b, from := startPort(t, cfg), startPort(t, config(nodeport.OS(), "a"))
	if _, err := from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Control); err == nil || !strings.Contains(err.Error(), "revoked") {
		t.Errorf("dial: %v", err)
	}
}

func TestANodeHasABoundedNumberOfConnections(t *testing.T) {
	cfg := config(nodeport.OS(), "b")
	b := startPort(t, cfg)
	from := startPort(t, config(nodeport.OS(), "a"))
	for range nodeport.MaxPerNode {
		c := must(from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Link))
		expectRead(t, c, "a\n")
	}
	if _, err := from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Link); err == nil {
		t.Error("a connection above the limit was accepted")
	}
	waitRejected(t, b, nodeport.TooMany, 1)
	other := startPort(t, config(nodeport.OS(), "c"))
	expectRead(t, must(other.Dial(t.Context(), b.Addr().String(), "b", nodeport.Link)), "c\n")
}

func TestAPanicEndsOneConnection(t *testing.T) {
	cfg := config(nodeport.OS(), "b")
	var log logBuffer
	cfg.Log = log.logger()
	cfg.Serve = map[nodeport.Kind]nodeport.Handler{
		nodeport.Link: func(context.Context, net.Conn, nodeport.Peer) { panic("broken") }, nodeport.Control: echo,
	}
	b := startPort(t, cfg)
	from := startPort(t, config(nodeport.OS(), "a"))
	other := must(from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Control))
	expectRead(t, other, "a\n")
	for i := range 5 {
		expectClosed(t, must(from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Link)))
		waitRejected(t, b, nodeport.Panicked, uint64(i+1))
	}
	if _, err := io.WriteString(other, "alive"); err != nil {
		t.Fatal(err)
	}
	expectRead(t, other, "alive")
	if n := log.count("panic=string"); n != 1 {
		t.Errorf("%d lines about five panics", n)
	}
}

func TestRunClosesAllConnections(t *testing.T) {
	cfg := config(nodeport.OS(), "b")
	b := nodeport.New(cfg)
	raft := b.Listener(nodeport.Raft)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- b.Run(ctx) }()
	from := startPort(t, config(nodeport.OS(), "a"))
	link := must(from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Link))
	expectRead(t, link, "a\n")
	waits := must(from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Raft))
	half := must(net.Dial("tcp", b.Addr().String()))
	defer half.Close()
	own := must(b.Dial(t.Context(), from.Addr().String(), "a", nodeport.Raft))
	testenv.WaitFor(t, "all three are there", func() bool { n := b.Stats(); return n.Open.Load() >= 2 && n.Accepted.Load() == 3 })

	cancel()
	if err := <-ended; err != nil {
		t.Errorf("Run: %v", err)
	}
	for _, c := range []net.Conn{link, waits, half, own} {
		expectClosed(t, c)
	}
	if _, err := raft.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accept: %v", err)
	}
	if _, err := b.Listener(nodeport.Raft).Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accept from a listener made later: %v", err)
	}
	if _, err := b.Dial(t.Context(), from.Addr().String(), "a", nodeport.Raft); !errors.Is(err, nodeport.ErrClosed) {
		t.Errorf("dial: %v", err)
	}
}

// failingListener makes Accept return each error received from errs. It accepts connections normally once errs is closed.
type failingListener struct {
	net.Listener
	errs chan error
}

func (b *failingListener) Accept() (net.Conn, error) {
	if err, ok := <-b.errs; ok {
		return nil, err
	}
	return b.Listener.Accept()
}

func TestAcceptRetriesTemporaryErrorsOnly(t *testing.T) {
	cfg := config(nodeport.OS(), "b")
	errs := make(chan error, 2)
	cfg.Listener = &failingListener{cfg.Listener, errs}
	errs <- &net.OpError{Op: "accept", Err: syscall.EMFILE}
	close(errs)
	b := startPort(t, cfg)
	from := startPort(t, config(nodeport.OS(), "a"))
	expectRead(t, must(from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Link)), "a\n")

	cfg = config(nodeport.OS(), "c")
	errs = make(chan error, 1)
	cfg.Listener = &failingListener{cfg.Listener, errs}
	errs <- syscall.EINVAL
	if err := nodeport.New(cfg).Run(t.Context()); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("Run with a dead listener: %v", err)
	}
}

func TestListenerBacklogIsLimited(t *testing.T) {
	b := startPort(t, config(nodeport.OS(), "b"))
	raft := b.Listener(nodeport.Raft)
	from := startPort(t, config(nodeport.OS(), "a"))
	var first net.Conn
	for i := range nodeport.ListenerBacklog + 1 {
		c := must(from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Raft))
		if i == 0 {
			first = c
		}
	}
	waitRejected(t, b, nodeport.BacklogFull, 1)
	_ = raft.Close() // closes the queued connections
	expectClosed(t, first)
	waitRejected(t, b, nodeport.BacklogFull, 1)
	next := b.Listener(nodeport.Raft)
	c := must(from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Raft))
	in := must(next.Accept())
	_ = in.Close()
	expectClosed(t, c)
}
