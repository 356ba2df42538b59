package memory

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// fakeConn uses its account as a pipe.Conn does.
type fakeConn struct {
	Account
	backlog int64
	cut     atomic.Bool // Evict was called
}

func newFakeConn(budget *Budget) *fakeConn {
	c := new(fakeConn)
	c.Open(budget)
	return c
}

func (c *fakeConn) Charge(n int)   { c.Account.Charge(c, n) }
func (c *fakeConn) Backlog() int64 { return c.backlog }
func (c *fakeConn) Evict()         { c.cut.Store(true) }

func app(id byte) ratelimit.Consumer { return ratelimit.AppConsumer([32]byte{id}, true) }

// Rule 15.4: A node has one memory limit for messages. At the limit, whoever holds the most loses a connection. Others are
// unaffected.
//
// An exhausted budget picks the owner that uses the most memory, and closes that owner's largest connection.
func TestBudgetClosesTheLargestUser(t *testing.T) {
	budget := NewBudget(1000)
	conn := func(owner byte, size int) *fakeConn {
		c := newFakeConn(budget)
		c.SetConsumer(app(owner))
		c.Charge(size)
		t.Cleanup(c.Close)
		return c
	}
	modest := conn(1, 400)
	small, large := conn(2, 250), conn(2, 300)
	late := conn(3, 100)
	testenv.WaitFor(t, "one is cut", func() bool { return large.cut.Load() })
	for _, c := range []*fakeConn{modest, small, late} {
		if c.cut.Load() {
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
	testenv.WaitFor(t, "another is cut", func() bool { return modest.cut.Load() })
	last := conn(6, 200)
	if budget.Reserve(app(5), -1, nil).GrowTo(350) {
		t.Error("Reserve succeeded although no other owner uses more memory")
	}
	body.Release()
	small.Charge(-250)
	for _, c := range []*fakeConn{late, small, last} {
		c.Close()
	}
	if used, _ := budget.Used(); used != 0 || budget.byConsumer != (ratelimit.Tally{}) || len(budget.accounts) != 0 {
		t.Errorf("the budget still counts %d bytes and %d connections, or a party", used, len(budget.accounts))
	}
}

// Reservations must not evict idle connections, because that would free no memory.
func TestReservationsEvictNoIdleConnections(t *testing.T) {
	budget := NewBudget(1 << 20)
	var idle []*fakeConn
	for owner := range byte(3) {
		for range 5 {
			c := newFakeConn(budget)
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
	busy := newFakeConn(budget)
	busy.SetConsumer(app(2))
	busy.Charge(32 << 10)
	if _, cuts := budget.Used(); cuts > 0 {
		t.Errorf("%d connections were cut", cuts)
	}
	for _, c := range append(idle, busy) {
		c.Close()
	}
}

// The budget ignores charges to a closed connection, because nothing would ever release them.
func TestBudgetCountsNothingForEndedConnections(t *testing.T) {
	budget := NewBudget(1 << 20)
	for _, before := range []int{0, 100} {
		c := newFakeConn(budget)
		c.Charge(before)
		c.Close()
		c.Charge(1000)
		if used, _ := budget.Used(); used != 0 || len(budget.accounts) != 0 {
			t.Errorf("%d bytes of %d connections are counted, after %d before the end", used, len(budget.accounts), before)
		}
		c.Close()
	}
}

func TestBacklogCountsTowardsAnEviction(t *testing.T) {
	for backlog, wantsFirst := range map[int64]bool{0: false, 700: true} {
		budget := NewBudget(1000)
		first, second := newFakeConn(budget), newFakeConn(budget)
		first.backlog = backlog
		first.Charge(400)
		second.Charge(700)
		if first.Evicted() != wantsFirst || second.Evicted() == wantsFirst {
			t.Errorf("with a backlog of %d, the evictions are %v and %v", backlog, first.Evicted(), second.Evicted())
		}
	}
}

func TestStandaloneAccountTellsOfItsEnd(t *testing.T) {
	for name, end := range map[string]func(*StandaloneAccount){
		"closed":  func(a *StandaloneAccount) { _ = a.Close() },
		"evicted": func(a *StandaloneAccount) { a.Charge(1000) },
	} {
		synctest.Test(t, func(t *testing.T) {
			budget, calls := NewBudget(1000), 0
			account := budget.Account(func() { calls++ })
			account.Charge(100)
			end(account)
			synctest.Wait()
			if used, _ := budget.Used(); used != 0 || calls != 1 {
				t.Errorf("%s: %d bytes are used after %d calls", name, used, calls)
			}
		})
	}
}
