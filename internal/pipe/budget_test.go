package pipe

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func memoryConn(opt Options) (*Conn, net.Conn) {
	a, b := net.Pipe()
	opt.MaxPending = 1 << 30
	return NewConn(a, opt), b
}

func app(id byte) ratelimit.Consumer { return ratelimit.AppConsumer([32]byte{id}, true) }

func readN(t *testing.T, c net.Conn, n int) {
	t.Helper()
	if _, err := io.ReadFull(c, make([]byte, n)); err != nil {
		t.Fatal(err)
	}
}

// Slow peers share one copy of a message. The copy is freed after the last peer has read it.
func TestSharedMessageIsKeptOnce(t *testing.T) {
	budget := NewBudget(1 << 30)
	message := pattern(256 << 10)
	m := budget.Share(app(1), message)
	var got []<-chan []byte
	var peers []net.Conn
	for range 20 {
		c, peer := memoryConn(Options{MaxDelay: time.Minute, Budget: budget})
		w := NewWriter(c)
		w.Release(w.Append(append(w.Acquire(), "head"...), m.Bytes(), m))
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		w.CloseAfterFlush(testTimeout)
		peers = append(peers, peer)
	}
	m.Release()
	if used, _ := budget.Used(); used > 2*256<<10 {
		t.Errorf("%d bytes are in use for 20 references to a message of %d", used, len(message))
	}
	for _, peer := range peers {
		got = append(got, readAllAsync(peer))
	}
	for _, got := range got {
		if got := <-got; string(got[:4]) != "head" || !bytes.Equal(got[4:], message) {
			t.Fatalf("the peer got %d bytes, or other ones", len(got))
		}
	}
	testenv.WaitFor(t, "the memory is free", func() bool { used, _ := budget.Used(); return used == 0 })
}

// Copied and shared bytes arrive in append order, even if the Writer pauses.
func TestSharedAndOwnBytesKeepTheirOrder(t *testing.T) {
	for name, secure := range map[string]bool{"plain": false, "tls": true} {
		t.Run(name, func(t *testing.T) {
			c, peer := readerPair(t, secure)
			base := Base(c)
			base.maxDelay, base.budget = int32(time.Minute.Milliseconds()), NewBudget(1<<30)
			w := NewWriter(c)
			random := rand.New(rand.NewPCG(1, 2))
			var want []byte
			for range 300 {
				b := w.Acquire()
				for range random.IntN(4) {
					p := pattern(3 << 20)[random.IntN(1<<20):][:1+random.IntN(1<<random.IntN(18))]
					want = append(want, p...)
					if random.IntN(2) == 0 {
						b = w.Append(b, p, nil)
						continue
					}
					m := base.budget.Share(app(0), p)
					b = w.Append(b, m.Bytes(), m)
					m.Release()
				}
				w.Release(b)
				if err := w.Flush(); err != nil {
					t.Fatal(err)
				}
			}
			got := readAllAsync(peer)
			w.CloseAfterFlush(testTimeout)
			if got := <-got; !bytes.Equal(got, want) {
				t.Errorf("the peer got %d of %d bytes, or other ones", len(got), len(want))
			}
			// Over TLS, the peer can read the end of the stream before the last write has returned.
			testenv.WaitFor(t, "the memory is free", func() bool {
				used, _ := base.budget.Used()
				return used == 0 && w.Queued() == 0 && w.backlog == nil
			})
		})
	}
}

// A peer that keeps reading is still disconnected once it falls more than MaxDelay behind.
func TestPeerThatFallsBehindIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, peer := memoryConn(Options{Stall: time.Minute, MaxDelay: 30 * time.Second})
		w := NewWriter(c)
		start := time.Now()
		for c.Err() == nil {
			w.Release(append(Grow(w.Acquire(), 2000), make([]byte, 2000)...))
			_ = w.Flush()
			_, _ = io.ReadFull(peer, make([]byte, 1000))
			time.Sleep(100 * time.Millisecond)
			synctest.Wait()
			if time.Since(start) > time.Hour {
				t.Fatal("the peer is still connected after an hour")
			}
		}
		if d := time.Since(start); !errors.Is(c.Err(), ErrSlow) || d < 30*time.Second {
			t.Errorf("disconnected after %v: %v", d, c.Err())
		}
		_ = c.Close()
		if w.Queued() != 0 {
			t.Errorf("%d bytes are queued after the disconnect", w.Queued())
		}
	})
}

// A peer gets more time than MaxDelay to read a large message and the small messages queued behind it.
func TestLargeMessageMayTakeLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, peer := memoryConn(Options{Stall: 10 * time.Second, MaxDelay: 30 * time.Second})
		w := NewWriter(c)
		m := (*Budget)(nil).Share(app(0), make([]byte, 4<<20))
		w.Release(w.Append(w.Acquire(), m.Bytes(), m))
		m.Release()
		_ = w.Flush()
		for range 64 {
			w.Release(append(w.Acquire(), "small"...))
			_ = w.Flush()
			time.Sleep(2 * time.Second)
			readN(t, peer, 64<<10)
		}
		readN(t, peer, 64*len("small"))
		synctest.Wait()
		if c.Err() != nil || w.Queued() != 0 {
			t.Errorf("%v with %d bytes queued", c.Err(), w.Queued())
		}
		_ = c.Close()
	})
}

// An exhausted budget picks the owner that uses the most memory, and closes that owner's largest connection.
func TestBudgetClosesTheLargestUser(t *testing.T) {
	budget := NewBudget(1000)
	conn := func(owner byte, holds int) *Conn {
		a, _ := net.Pipe()
		c := NewConn(a, Options{Budget: budget})
		c.SetConsumer(app(owner))
		c.Charge(holds)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	modest := conn(1, 400)
	small, large := conn(2, 250), conn(2, 300)
	late := conn(3, 100)
	testenv.WaitFor(t, "one is cut", func() bool { return errors.Is(large.Err(), ErrMemory) })
	for _, c := range []*Conn{modest, small, late} {
		if c.Err() != nil {
			t.Errorf("a connection with %d bytes was closed as well", c.charged)
		}
	}
	if used, cuts := budget.Used(); used != 750 || cuts != 1 {
		t.Errorf("%d bytes are used after %d cuts", used, cuts)
	}
	late.Charge(100)
	body := budget.Reserve(app(4), -1, nil)
	if !body.GrowTo(250) { // evicts the connection that uses 400 bytes
		t.Error("Reserve failed although another owner uses more memory")
	}
	testenv.WaitFor(t, "another is cut", func() bool { return errors.Is(modest.Err(), ErrMemory) })
	last := conn(6, 200)
	if budget.Reserve(app(5), -1, nil).GrowTo(350) {
		t.Error("Reserve succeeded although no other owner uses more memory")
	}
	body.Release()
	small.Charge(-250)
	for _, c := range []*Conn{late, small, last} {
		_ = c.Close()
	}
	if used, _ := budget.Used(); used != 0 || budget.held != (ratelimit.Tally{}) || len(budget.conns) != 0 {
		t.Errorf("the budget still counts %d bytes and %d connections, or a party", used, len(budget.conns))
	}
}

// A peer that never finishes its message is disconnected once the Reader's buffer exhausts the budget.
func TestUnfinishedMessageCountsTowardsTheBudget(t *testing.T) {
	budget := NewBudget(1 << 20)
	a, peer := net.Pipe()
	c := NewConn(a, Options{Budget: budget})
	go func() { _, _ = peer.Write(make([]byte, 2<<20)) }()
	rd := NewReader(c, 16<<10)
	_, err := rd.Fill(16 << 20)
	if err == nil || !errors.Is(c.Err(), ErrMemory) {
		t.Errorf("reading ended with %v, the connection with %v", err, c.Err())
	}
	rd.Close()
	if used, _ := budget.Used(); used != 0 {
		t.Errorf("%d bytes are still used", used)
	}
}

// A stalled peer is disconnected when its queued messages exhaust the budget.
func TestPeerThatReadsNothingUsesNoMoreThanTheBudget(t *testing.T) {
	for name, size := range map[string]int{"small": 100, "large": 100 << 10} {
		t.Run(name, func(t *testing.T) {
			budget := NewBudget(4 << 20)
			c, _ := memoryConn(Options{Stall: time.Minute, MaxDelay: time.Minute, Budget: budget})
			w := NewWriter(c)
			message := make([]byte, size)
			sent, most := 0, int64(0)
			for ; c.Err() == nil && sent < 64<<20; sent += size {
				w.Release(w.Append(w.Acquire(), message, nil))
				_ = w.Flush()
				used, _ := budget.Used()
				most = max(most, used)
			}
			if !errors.Is(c.Err(), ErrMemory) {
				t.Fatalf("after %d bytes: %v", sent, c.Err())
			}
			if most > 5<<20 {
				t.Errorf("%d bytes were used", most)
			}
			testenv.WaitFor(t, "all is given back", func() bool { used, _ := budget.Used(); return used == 0 && w.Queued() == 0 })
		})
	}
}

// Reservations must not evict idle connections, because that would free no memory.
func TestReservationsEvictNoIdleConnections(t *testing.T) {
	budget := NewBudget(1 << 20)
	var idle []*Conn
	for owner := range byte(3) {
		for range 5 {
			c, _ := memoryConn(Options{MaxDelay: time.Minute, Budget: budget})
			c.SetConsumer(app(owner))
			c.Charge(1)
			c.Charge(-1)
			idle = append(idle, c)
		}
	}
	for owner := range byte(2) {
		for range 4 {
			if !budget.Reserve(app(owner), -1, nil).GrowTo(64 << 10) {
				t.Fatal("a reservation within half of the budget was refused")
			}
		}
	}
	busy, _ := memoryConn(Options{MaxDelay: time.Minute, Budget: budget})
	busy.SetConsumer(app(2))
	busy.Charge(32 << 10)
	if _, cuts := budget.Used(); cuts > 0 {
		t.Errorf("%d connections were cut", cuts)
	}
	for _, c := range append(idle, busy) {
		_ = c.Close()
	}
}

// The budget ignores charges to a closed connection, because nothing would ever release them.
func TestBudgetCountsNothingForEndedConnections(t *testing.T) {
	budget := NewBudget(1 << 20)
	for _, before := range []int{0, 100} {
		c, _ := memoryConn(Options{Budget: budget})
		c.Charge(before)
		_ = c.Close()
		c.Charge(1000)
		if used, _ := budget.Used(); used != 0 || len(budget.conns) != 0 {
			t.Errorf("%d bytes of %d connections are counted, after %d before the end", used, len(budget.conns), before)
		}
		_ = c.Close()
	}
}
