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
	"unsafe"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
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
//
// Proves rule 15.4.
func TestSharedMessageIsKeptOnce(t *testing.T) {
	budget := memory.NewBudget(1 << 30)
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
			base.maxDelay = int32(time.Minute.Milliseconds())
			budget := memory.NewBudget(1 << 30)
			base.account.Open(budget)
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
					m := budget.Share(app(0), p)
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
				used, _ := budget.Used()
				return used == 0 && w.Queued() == 0 && w.backlog == nil
			})
		})
	}
}

// A peer that keeps reading is still disconnected once it falls more than MaxDelay behind.
func TestPeerThatFallsBehindIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, peer := memoryConn(Options{WriteTimeout: time.Minute, MaxDelay: 30 * time.Second})
		w := NewWriter(c)
		start := time.Now()
		for c.Err() == nil {
			w.Release(append(memory.Grow(w.Acquire(), 2000), make([]byte, 2000)...))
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
//
// Proves rule 8.5.
func TestLargeMessageMayTakeLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, peer := memoryConn(Options{WriteTimeout: 10 * time.Second, MaxDelay: 30 * time.Second})
		w := NewWriter(c)
		m := (*memory.Budget)(nil).Share(app(0), make([]byte, 4<<20))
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

// A peer that never finishes its message is disconnected once the Reader's buffer exhausts the budget.
//
// Proves rule 15.4.
func TestUnfinishedMessageCountsTowardsTheBudget(t *testing.T) {
	budget := memory.NewBudget(1 << 20)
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

// A peer that reads nothing is disconnected when its queued messages exhaust the budget.
func TestPeerThatReadsNothingUsesNoMoreThanTheBudget(t *testing.T) {
	for name, size := range map[string]int{"small": 100, "large": 100 << 10} {
		t.Run(name, func(t *testing.T) {
			budget := memory.NewBudget(4 << 20)
			c, _ := memoryConn(Options{WriteTimeout: time.Minute, MaxDelay: time.Minute, Budget: budget})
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

func TestChargesAllocateNothing(t *testing.T) {
	c, _ := memoryConn(Options{Budget: memory.NewBudget(1000)})
	defer c.Close()
	c.SetConsumer(app(1))
	if allocs := testing.AllocsPerRun(100, func() { c.Charge(10); c.Charge(-10) }); allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}

// The budget ignores charges to a closed connection, because nothing would ever release them.
func TestClosedConnReturnsItsMemory(t *testing.T) {
	budget := memory.NewBudget(1 << 20)
	c, _ := memoryConn(Options{Budget: budget})
	c.Charge(100)
	_ = c.Close()
	c.Charge(1000)
	if used, _ := budget.Used(); used != 0 {
		t.Errorf("%d bytes are counted", used)
	}
}

// Each idle client has a Conn, and the allocator's next size is 288 bytes.
func TestConnFitsItsSizeClass(t *testing.T) {
	if size := unsafe.Sizeof(Conn{}); size > 256 {
		t.Errorf("a Conn has %d bytes, want at most 256", size)
	}
}
