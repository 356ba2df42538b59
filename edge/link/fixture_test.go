package link

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http/httptest"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// world is a number of nodes that reach each other over sockets which a test may break.
type world struct {
	t     testing.TB
	mu    sync.Mutex
	ports map[wire.LeaseID]string
	conns []net.Conn // the dialing ends
	cut   bool

	secure *tls.Config // not nil: the nodes use TLS over a pipe.Conn, like the node port
}

// node is one node's Links, and the streams that others opened to it.
type node struct {
	*Links
	taken chan *stream
	stop  func()
}

func newWorld(t testing.TB) *world {
	return &world{t: t, ports: make(map[wire.LeaseID]string)}
}

// node starts a node. The test reads its streams. A second one with the same lease replaces it, like a restart that kept the
// lease.
func (w *world) node(self wire.LeaseID, change func(*Config)) *node {
	w.t.Helper()
	n := w.make(self, change, Deps{Accept: func(wire.LeaseID, wire.BackendID, wire.Gen, *Flow) Receiver { return nil }})
	n.startReader = func(s *stream) bool {
		if !s.outgoing {
			n.taken <- s
		}
		return true
	}
	w.start(self, n)
	return n
}

func (w *world) make(self wire.LeaseID, change func(*Config), deps Deps) *node {
	w.t.Helper()
	cfg := Default()
	cfg.Redial, cfg.RedialMost = time.Millisecond, 20*time.Millisecond
	if change != nil {
		change(&cfg)
	}
	n := &node{taken: make(chan *stream, 16)}
	deps.Self = self
	deps.Dial = func(ctx context.Context, to wire.LeaseID) (net.Conn, error) { return w.dial(ctx, self, to) }
	var err error
	if n.Links, err = New(cfg, deps); err != nil {
		w.t.Fatal(err)
	}
	return n
}

// start lets a node listen and run.
func (w *world) start(self wire.LeaseID, n *node) {
	w.t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		w.t.Fatal(err)
	}
	w.mu.Lock()
	w.ports[self] = ln.Addr().String()
	w.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() { _ = n.Run(ctx) })
	all.Go(func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			all.Go(func() { w.serve(ctx, n, nc) })
		}
	})
	n.stop = sync.OnceFunc(func() {
		ln.Close()
		cancel()
		all.Wait()
	})
	w.t.Cleanup(n.stop)
}

// dial connects and says who dials, which the node port does by certificates.
func (w *world) dial(ctx context.Context, self, to wire.LeaseID) (net.Conn, error) {
	w.mu.Lock()
	port, cut := w.ports[to], w.cut
	w.mu.Unlock()
	if cut {
		return nil, errors.New("cut")
	}
	var d net.Dialer
	nc, err := d.DialContext(ctx, "tcp", port)
	if err != nil {
		return nil, err
	}
	if _, err := nc.Write(binary.BigEndian.AppendUint64(nil, uint64(self))); err != nil {
		nc.Close()
		return nil, err
	}
	w.mu.Lock()
	w.conns = append(w.conns, nc)
	w.mu.Unlock()
	if w.secure != nil {
		return tls.Client(pipe.NewConn(nc, pipe.Options{}), w.secure), nil
	}
	return nc, nil
}

func (w *world) serve(ctx context.Context, n *node, nc net.Conn) {
	var who [8]byte
	if _, err := io.ReadFull(nc, who[:]); err != nil {
		nc.Close()
		return
	}
	if w.secure != nil {
		nc = tls.Server(pipe.NewConn(nc, pipe.Options{}), w.secure)
	}
	_ = n.Serve(ctx, nc, wire.LeaseID(binary.BigEndian.Uint64(who[:]))) // what it refuses it has counted and closed
}

// encrypt makes the nodes use TLS.
func (w *world) encrypt() {
	https := httptest.NewTLSServer(nil) // for its certificate
	https.Close()
	w.secure = &tls.Config{Certificates: https.TLS.Certificates, InsecureSkipVerify: true}
}

// breakAll resets every connection there is.
func (w *world) breakAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, nc := range w.conns {
		if tc, ok := nc.(*net.TCPConn); ok {
			_ = tc.SetLinger(0)
		}
		nc.Close()
	}
	w.conns = nil
}

func (w *world) sever(cut bool) {
	w.mu.Lock()
	w.cut = cut
	w.mu.Unlock()
	w.breakAll()
}

// breakOften breaks all connections again and again, until a node has lost n of them. It waits for a new connection and a
// random time before each break.
func (w *world) breakOften(of *node, n uint64, dice *rand.Rand) {
	for !w.t.Failed() {
		switch p := of.Peers()[0]; {
		case p.Breaks >= n:
			return
		case p.Connected > 0:
			time.Sleep(time.Duration(dice.IntN(4000)) * time.Microsecond) // nothing is waited for
			w.breakAll()
		default:
			runtime.Gosched()
		}
	}
}
