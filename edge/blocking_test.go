package edge

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
)

// attachBlockingBackend attaches a backend that handles messages until one says "block". It then falls silent, and adds 1 to stops.
func (w *testNode) attachBlockingBackend(name string, stops *atomic.Int32) {
	type message struct {
		channel uint32
		seq     uint64
		blocks  bool
	}
	tun, inbox := newFakeTunnel(tunnel.Native), make(chan message, 10_000)
	tun.onData = func(s *tunnel.Session, seq uint64, p []byte) { inbox <- message{s.Channel, seq, string(p) == "block"} }
	tun.respondsToProbes = true
	w.attach(tun, secret, name)
	w.r.env.Go(func(ctx context.Context) {
		for {
			select {
			case m := <-inbox:
				if time.Sleep(handlingTime); m.blocks {
					stops.Add(1)
					tun.paused.Store(true)
					chans.Sleep(ctx, tunnel.SilentBackendTimeout+500*time.Millisecond)
					tun.Close(tunnel.ReasonIdle)
					return
				}
				tun.calls <- func(s tunnel.Sink) { s.Acked(m.channel, m.seq) }
			case <-ctx.Done():
				return
			}
		}
	})
}

// roamingClient imitates an SDK client that keeps its unacknowledged messages across connections.
type roamingClient struct {
	user     string
	messages []string
	done     atomic.Uint64 // the last message that was acknowledged or lost
	lost     atomic.Uint64 // number of lost messages
	heardAt  atomic.Pointer[time.Time]
	silence  atomic.Int64 // the longest time without a frame while the node did not read
}

type roamingConn struct {
	resendingClient
	client *roamingClient
	ctx    context.Context
}

func (c *roamingConn) Acked(seq uint64) bool {
	c.client.done.Store(max(seq, c.client.done.Load()))
	c.client.hear()
	return true
}

func (c *roamingConn) Lost(from, to uint64) {
	c.client.lost.Add(to - max(from, min(to, c.client.done.Load()+1)))
	c.Acked(to - 1)
}

func (c *roamingConn) Heartbeat() error {
	c.client.hear()
	return c.ctx.Err()
}

func (c *roamingClient) hear() {
	if since := c.heardAt.Load(); since != nil {
		c.silence.Store(max(c.silence.Load(), int64(time.Since(*since))))
		c.heardAt.Store(new(time.Now()))
	}
}

// connect joins room 7 at w, and sends the messages until ctx ends.
func (c *roamingClient) connect(ctx context.Context, w *testNode, resumed bool) {
	conn := &roamingConn{resendingClient: resendingClient{wake: make(chan struct{}, 1)}, client: c, ctx: ctx}
	q := sdkJoin(secret, 7, c.user, conn)
	q.Next, q.Resumed = c.done.Load()+1, resumed
	session, refusal := w.r.Join(ctx, q)
	if refusal != nil {
		return
	}
	defer session.Leave(true)
	for next := q.Next; ctx.Err() == nil; {
		if again := conn.resendFrom.Swap(0); again != 0 {
			next = again
		}
		if next > uint64(len(c.messages)) {
			select {
			case <-conn.wake:
			case <-ctx.Done():
			}
			continue
		}
		c.heardAt.Store(new(time.Now()))
		err := session.Down([]byte(c.messages[next-1]))
		c.hear()
		c.heardAt.Store(nil)
		if session.Flush(); err != nil {
			return
		}
		next++
	}
}

// roam connects to one node after another, and stays at each for the given time.
func (c *roamingClient) roam(ctx context.Context, nodes []*testNode, first int, stay time.Duration) {
	for i := 0; ctx.Err() == nil; i++ {
		connCtx, cancel := context.WithTimeout(ctx, stay)
		c.connect(connCtx, nodes[(first+i)%len(nodes)], i > 0)
		<-connCtx.Done()
		cancel()
	}
}

// Rule 16.8: With an older SDK, a message crashes or blocks at most three backends, even if its SDK client reconnects to other
// nodes. After the second, the next backend receives the resent messages one at a time. If it also ends, the node drops the
// message in progress, and notifies the sender with `OnGap` or 4409. All other messages are delivered. A backend that returns
// with its rooms does not count. Below feature level 3, or if the owner node dies with the backend, each session counts for
// itself. A reconnect may then restart the count, and each node may drop one message. A graceful shutdown counts as a crash
// only if the room moves before the backend's GoAway reaches the client's node, for example over a broken link.
func TestMessageThatBlocksItsBackendStopsThreeAtMost(t *testing.T) {
	for _, stay := range []time.Duration{time.Hour, 4700 * time.Millisecond, 2100 * time.Millisecond, 700 * time.Millisecond} {
		t.Run(fmt.Sprint("the sender reconnects after ", stay), func(t *testing.T) {
			withCluster(t, 3, nil, func(_ *testCluster, w []*testNode) {
				w[0].placer.apply(&placement.RaiseLevel{Level: placement.MaxLevel})
				var stops atomic.Int32
				for i := range 6 {
					w[i%3].attachBlockingBackend(fmt.Sprint("b", i), &stops)
				}
				ctx, cancel := context.WithCancel(context.Background())
				defer synctest.Wait()
				defer cancel()
				sender := &roamingClient{user: "ann", messages: []string{"1", "2", "block", "4"}}
				go sender.roam(ctx, w, 0, stay)
				time.Sleep(100 * time.Millisecond)
				clients := []*roamingClient{sender}
				for i := range 9 {
					c := &roamingClient{user: fmt.Sprint("user", i), messages: []string{"1", "2", "3", "4", "5", "6"}}
					clients = append(clients, c)
					go c.roam(ctx, w, i, time.Hour)
				}
				time.Sleep(time.Minute)
				if n := stops.Load(); n != 3 || sender.lost.Load() != 1 {
					t.Errorf("%d backends have stopped and the sender has lost %d messages, want 3 and 1", n, sender.lost.Load())
				}
				for _, c := range clients {
					if done := c.done.Load(); done != uint64(len(c.messages)) || c != sender && c.lost.Load() > 0 {
						t.Errorf("%s has finished %d messages, and lost %d", c.user, done, c.lost.Load())
					}
					if silence := time.Duration(c.silence.Load()); silence > time.Second {
						t.Errorf("%s has heard nothing for %v", c.user, silence)
					}
				}
			})
		})
	}
}

// Each change of the room makes a waiting reader retry its message.
func TestRetriesDoNotPostponeHeartbeats(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		b := w.attachBackend(tunnel.Native, secret, "s1")
		ann := w.joinSDK(secret, 7, "ann")
		defer ann.leave()
		b.block(make(chan struct{}), 0)
		ann.send("held")
		for range 10 {
			time.Sleep(550 * time.Millisecond)
			r := w.r.rooms.Find(room7)
			r.Update(r.WakeReaders)
		}
		if n := ann.heartbeats.Load(); n != 5 {
			t.Errorf("%d heartbeats in 5.5 s", n)
		}
	})
}

// Two backends die with a message. A third one pauses on it, but returns with its rooms.
//
// Proves rule 16.8.
func TestPauseOfAReturningBackendIsNoCrash(t *testing.T) {
	onOneAndTwoNodes(t, func(t *testing.T, owner, edge *testNode) {
		owner.placer.apply(&placement.RaiseLevel{Level: placement.MaxLevel})
		b := owner.attachBackend(tunnel.Native, secret, "first")
		ann := edge.joinSDK(secret, 7, "ann")
		for _, name := range []string{"second", "third"} {
			ann.send("slow")
			next := owner.attachBackend(tunnel.Native, secret, name)
			owner.breakTunnel(b)
			time.Sleep(2 * time.Second)
			b = next
		}
		ann.send("slow")
		fallSilent(b)
		time.Sleep(10 * time.Second)
		owner.attachBackend(tunnel.Native, secret, "third")
		ann.leave()
		again := &fakeOut{}
		q := sdkJoin(secret, 7, "ann", again)
		q.Resumed, q.Resumes = true, true
		session, _ := edge.r.Join(edge.ctx, q)
		defer session.Leave(false)
		checkReceived(t, "client", again.takeFrames(), "registered")
	})
}
