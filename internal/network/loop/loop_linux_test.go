package loop

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newGroup(t *testing.T, cfg Config) *Group {
	g := NewGroup(cfg)
	t.Cleanup(g.Close)
	return g
}

// parked returns a socket whose reader will run once, and its peer.
func parked(t *testing.T, g *Group, reader func(*Socket)) (*Socket, net.Conn) {
	accepted, peer := testnet.Pair(t)
	s := g.Adopt(accepted)
	t.Cleanup(func() { _ = s.Close() })
	s.TakeInput()
	if !s.Park(func() { reader(s) }) {
		t.Fatal("not parked")
	}
	return s, peer
}

// stopWatchdog makes the Group believe that its watchdog runs.
func (g *Group) stopWatchdog() *Group {
	g.watched = true
	return g
}

// inOneTurn calls send while the only loop is busy. The Group must have no watchdog.
func inOneTurn(t *testing.T, g *Group, send func()) {
	busy, done := make(chan struct{}), make(chan struct{})
	_, peer := parked(t, g, func(*Socket) { close(busy); <-done })
	_, _ = peer.Write([]byte("x"))
	testenv.Receive(t, busy, "the loop has not run the reader")
	send()
	close(done)
}

func sendAndAwait(t *testing.T, peer net.Conn, s *Socket) {
	_, _ = peer.Write([]byte("x"))
	testenv.WaitFor(t, "the input has arrived", func() bool {
		n, _ := unix.IoctlGetInt(int(s.fd), unix.SIOCINQ)
		return n > 0
	})
}

// Proves rule untrusted.2.
func TestBlockedReadersDelayNoOthers(t *testing.T) {
	for name, announces := range map[string]bool{"with notice": true, "without notice": false} {
		t.Run(name, func(t *testing.T) {
			g, n := newGroup(t, Config{MaxLoops: 1, KeepsProcessor: true}), eventsPerTurn+10
			if announces {
				g.stopWatchdog()
			}
			resumed, release := make(chan struct{}, n), make(chan struct{})
			defer close(release)
			var peers []net.Conn
			for range n {
				_, peer := parked(t, g, func(s *Socket) {
					if announces {
						s.LeaveLoop()
					}
					resumed <- struct{}{}
					<-release
				})
				peers = append(peers, peer)
			}
			for _, peer := range peers {
				_, _ = peer.Write([]byte("x"))
			}
			for i := range n {
				testenv.Receive(t, resumed, "only %d readers were resumed", i)
			}
		})
	}
}

type tunnel struct {
	queued  atomic.Int32
	batches chan int32
}

func (c *tunnel) Flush() { c.batches <- c.queued.Swap(0) }

// Rule untrusted.3: The readers of a turn share one write, loops follow the load, and a lone message never waits.
func TestReadersOfATurnShareOneFlush(t *testing.T) {
	const n = 20
	g, to := newGroup(t, Config{MaxLoops: 1}).stopWatchdog(), &tunnel{batches: make(chan int32, n)}
	inOneTurn(t, g, func() {
		for range n {
			s, peer := parked(t, g, func(s *Socket) {
				to.queued.Add(1)
				s.FlushAfterTurn(to, 1)
			})
			sendAndAwait(t, peer, s)
		}
	})
	if size := testenv.Receive(t, to.batches, "nothing was flushed"); size != n {
		t.Errorf("the first flush has %d of %d messages", size, n)
	}
}

// Proves rule untrusted.3.
func TestReaderThatBlocksLosesNoFlush(t *testing.T) {
	g, to, done := newGroup(t, Config{MaxLoops: 1}).stopWatchdog(), &tunnel{batches: make(chan int32, 1)}, make(chan struct{})
	_, peer := parked(t, g, func(s *Socket) {
		s.FlushAfterTurn(to, 1)
		s.LeaveLoop()
		<-done
		s.FlushAfterTurn(to, 1)
	})
	_, _ = peer.Write([]byte("x"))
	testenv.Receive(t, to.batches, "the next owner of the loop has not flushed")
	close(done)
	testenv.Receive(t, to.batches, "the reader has not flushed by itself")
}

type panicking struct{}

func (panicking) Flush() { panic("broken") }

func TestLoopSurvivesAPanicInAFlush(t *testing.T) {
	panics := make(chan any, 1)
	g := newGroup(t, Config{MaxLoops: 1, OnPanic: func(p any) { panics <- p }}).stopWatchdog()
	for range 2 {
		_, peer := parked(t, g, func(s *Socket) { s.FlushAfterTurn(panicking{}, 1) })
		_, _ = peer.Write([]byte("x"))
		testenv.Receive(t, panics, "no panic was reported")
	}
}

func (g *Group) countLoops() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.loops)
}

// Proves rule untrusted.3.
func TestLoopsFollowTheLoad(t *testing.T) {
	const n = eventsPerTurn + 1 // so that one loop cannot take all the input
	g := newGroup(t, Config{MaxLoops: 2}).stopWatchdog()
	reading, finished := make(chan struct{}, n), make(chan struct{})
	finish := sync.OnceFunc(func() { close(finished) })
	defer finish()
	inOneTurn(t, g, func() {
		for range n {
			s, peer := parked(t, g, func(*Socket) {
				reading <- struct{}{}
				<-finished
			})
			sendAndAwait(t, peer, s)
		}
		time.Sleep(longTurn) // stands for work
	})
	for i := range 2 {
		testenv.Receive(t, reading, "%d readers run at once after a long turn", i)
	}
	g.grow()
	if loops := g.countLoops(); loops != 2 {
		t.Errorf("%d loops run, with a limit of 2", loops)
	}
	finish()
	testenv.WaitFor(t, "one loop is left", func() bool { return g.countLoops() == 1 })
}

func TestDelayRisesWhileTheLoopsAreBusy(t *testing.T) {
	g := newGroup(t, Config{MaxLoops: 1}).stopWatchdog()
	inOneTurn(t, g, func() {
		testenv.WaitFor(t, "the delay has risen", func() bool { return g.Delay() > 20*time.Millisecond })
	})
	testenv.WaitFor(t, "the delay is gone", func() bool { return g.Delay() < 20*time.Millisecond })
}

// Proves rule untrusted.3.
func TestOnlyInputOfManyClientsIsCollected(t *testing.T) {
	for name, tc := range map[string]struct {
		sockets int
		gap     time.Duration
		want    bool
	}{
		"one fast client":    {1, 20 * time.Microsecond, false},
		"a few fast clients": {10, 20 * time.Microsecond, false},
		"many slow clients":  {1000, time.Millisecond, false},
		"a game":             {300, 100 * time.Microsecond, true},
	} {
		var m activityMeter
		now, periods := time.Now(), make([]uint32, tc.sockets)
		for i := range 2000 {
			now = now.Add(tc.gap)
			m.advance(now)
			m.count(&periods[i%tc.sockets])
		}
		if m.hasMany != tc.want {
			t.Errorf("%s: hasMany is %v", name, m.hasMany)
		}
		m.advance(now.Add(time.Second))
		if m.hasMany {
			t.Errorf("%s: a lone message after a pause has to wait", name)
		}
	}
}

func TestSocketBlocksLikeATCPConnection(t *testing.T) {
	accepted, peer := testnet.Pair(t)
	s := newGroup(t, Config{MaxLoops: 1}).Adopt(accepted)
	defer s.Close()
	testenv.Check(t, s.SetDeadline(time.Now().Add(50*time.Millisecond)))
	large := make([]byte, 32<<20) // more than the kernel's buffers take
	n, writeErr := s.Write(large)
	_, readErr := s.Read(large)
	if !errors.Is(writeErr, os.ErrDeadlineExceeded) || !errors.Is(readErr, os.ErrDeadlineExceeded) {
		t.Fatalf("after the deadline, Write gives %v and Read %v", writeErr, readErr)
	}
	testenv.Check(t, s.SetDeadline(time.Time{}))
	go func() {
		_, _ = io.Copy(peer, peer)
		_ = peer.Close()
	}()
	go func() {
		_, _ = s.Write(large[n:])
		_ = s.CloseWrite()
	}()
	if echoed, err := io.Copy(io.Discard, s); echoed != int64(len(large)) || err != nil {
		t.Errorf("%d of %d bytes have come back: %v", echoed, len(large), err)
	}
}

func TestOneCheckFreesATurnOfStuckReaders(t *testing.T) {
	const n = 20
	g, resumed, release := newGroup(t, Config{MaxLoops: 1}).stopWatchdog(), make(chan struct{}, n), make(chan struct{})
	defer close(release)
	inOneTurn(t, g, func() {
		for range n {
			s, peer := parked(t, g, func(*Socket) {
				resumed <- struct{}{}
				<-release
			})
			sendAndAwait(t, peer, s)
		}
	})
	testenv.Receive(t, resumed, "no reader was resumed")
	g.checkLoops()
	g.checkLoops()
	for i := range n - 1 {
		testenv.Receive(t, resumed, "only %d further readers were resumed", i)
	}
}
