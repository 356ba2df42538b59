package sdk

import (
	"errors"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// watchedClient is a client on a pipe. Its node answers heartbeats until it is muted.
type watchedClient struct {
	*Client
	node       net.Conn
	muted      atomic.Bool
	heartbeats atomic.Int64
	ended      chan error
}

func runWatchedClient(t *testing.T, onMessage func([]byte)) *watchedClient {
	c, err := NewClient(ClientConfig{Addrs: []string{"tcp://node:1"}, App: testApp, Room: "5", OnMessage: onMessage})
	if err != nil {
		t.Fatal(err)
	}
	ours, theirs := net.Pipe()
	w, transport := &watchedClient{Client: c, node: theirs, ended: make(chan error, 1)}, dial.OverConn(ours)
	t.Cleanup(func() { theirs.Close() })
	go func() {
		w.ended <- c.serve(t.Context(), &connection{t: transport, in: &frameReader{t: transport}, reply: &wire.ConnectedBody{Next: 1, Down: 1}}, nil)
	}()
	go func() {
		in := frameReader{t: dial.OverConn(theirs)}
		for f := new(wire.Frame); in.readFrame(f) == nil; {
			if f.Type == wire.Heartbeat && w.heartbeats.Add(1) > 0 && !w.muted.Load() {
				w.deliver(wire.Frame{Type: wire.HeartbeatAck})
			}
		}
	}()
	synctest.Wait()
	return w
}

func (w *watchedClient) deliver(f wire.Frame) { _, _ = w.node.Write(wire.AppendFrame(nil, &f)) }

func (w *watchedClient) expectConnected(t *testing.T) {
	t.Helper()
	if synctest.Wait(); len(w.ended) > 0 {
		t.Fatalf("the client left a healthy node: %v", <-w.ended)
	}
}

// Proves rule 10.4.
func TestClientLeavesASilentNode(t *testing.T) {
	for name, c := range map[string]struct {
		before, after func(*watchedClient) // the node falls silent between them
		limit         time.Duration
	}{
		"after sending":            {after: func(w *watchedClient) { w.Send([]byte("a")) }, limit: 3 * time.Second},
		"after sending unreliably": {after: func(w *watchedClient) { w.SendUnreliable([]byte("a")) }, limit: 3 * time.Second},
		"while it sends without pause": {limit: 3 * time.Second, after: func(w *watchedClient) {
			for len(w.ended) == 0 {
				w.Send(make([]byte, 1000))
				time.Sleep(10 * time.Millisecond)
			}
		}},
		"between two rare messages": {limit: 3 * time.Second, before: func(w *watchedClient) {
			w.deliver(wire.Frame{Type: wire.Data, Seq: 1})
			time.Sleep(2600 * time.Millisecond)
		}},
		"after sending, soon after a heartbeat": {
			limit:  3 * time.Second,
			before: func(*watchedClient) { time.Sleep(heartbeatInterval + silenceTick/2) },
			after:  func(w *watchedClient) { w.Send([]byte("a")) },
		},
		"after two replies": {limit: 3 * time.Second, before: func(w *watchedClient) {
			w.exchange(1)
			w.deliver(wire.Frame{Type: wire.Data, Seq: 2})
			time.Sleep(2600 * time.Millisecond)
		}},
		"between frequent exchanges": {limit: 3 * time.Second, before: func(w *watchedClient) {
			for seq := range uint64(2) {
				w.exchange(seq + 1)
				time.Sleep(2600 * time.Millisecond)
			}
		}},
		"after a rare exchange": {limit: defaultRejoinWait - time.Second, before: func(w *watchedClient) { w.exchange(1) }},
		"while idle":            {limit: defaultRejoinWait - time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := runWatchedClient(t, nil)
				if c.before != nil {
					c.before(w)
				}
				w.muted.Store(true)
				start := time.Now()
				if c.after != nil {
					c.after(w)
				}
				if err := <-w.ended; !errors.Is(err, dial.ErrUnresponsive) || time.Since(start) > c.limit {
					t.Errorf("got %v after %v, want %v within %v", err, time.Since(start), dial.ErrUnresponsive, c.limit)
				}
			})
		})
	}
}

func TestIdleClientSendsOnlyItsRegularHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWatchedClient(t, nil)
		w.Send([]byte("a"))
		time.Sleep(10 * time.Second)
		before := w.heartbeats.Load()
		time.Sleep(4 * heartbeatInterval)
		if w.expectConnected(t); w.heartbeats.Load()-before != 4 {
			t.Errorf("got %d heartbeats in four intervals", w.heartbeats.Load()-before)
		}
	})
}

// In a process with thousands of clients, an answer may wait for its reader while the timers run on time.
func TestReaderThatWaitsForTheCPUIsNoSilence(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	gaveUp := 0
	for range 100 {
		w := &silenceWatch{answerIn: silenceTick, timer: time.NewTimer(time.Hour)}
		w.reading.Store(true)
		go w.heard.Store(true)
		if w.tick() {
			gaveUp++
		}
	}
	if gaveUp > 50 { // the scheduler does not promise an order
		t.Errorf("%d of 100 watches gave up before their reader had run", gaveUp)
	}
}

func TestSlowCallbackIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWatchedClient(t, func([]byte) { time.Sleep(8 * time.Second) })
		w.deliver(wire.Frame{Type: wire.Data, Seq: 1})
		time.Sleep(20 * time.Second)
		w.expectConnected(t)
	})
}

func TestLargeMessageGetsTimeToArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWatchedClient(t, nil)
		w.muted.Store(true)
		w.Send(make([]byte, 10*slowestUpload))
		time.Sleep(10 * time.Second)
		w.expectConnected(t)
	})
}

func TestMessageLargerThanTheSendBufferGetsTimeToArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWatchedClient(t, nil)
		w.muted.Store(true)
		w.Send(make([]byte, 2*defaultKeep))
		synctest.Wait()
		w.Send([]byte("a"))
		time.Sleep(20 * time.Second)
		w.expectConnected(t)
	})
}

// The reply to a rare message shows that the node is alive. Five heartbeats for each would be most of a crowd's traffic.
func TestRareMessagesNeedNoHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runWatchedClient(t, nil)
		for seq := range uint64(6) {
			w.exchange(seq + 1)
			time.Sleep(heartbeatInterval - silenceTick)
		}
		if w.expectConnected(t); w.heartbeats.Load() != 0 {
			t.Errorf("got %d heartbeats for six messages", w.heartbeats.Load())
		}
	})
}

// exchange sends a message, and lets the node reply.
func (w *watchedClient) exchange(seq uint64) {
	w.Send([]byte("a"))
	synctest.Wait()
	w.deliver(wire.Frame{Type: wire.Data, Seq: seq})
}
