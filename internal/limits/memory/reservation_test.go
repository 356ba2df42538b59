package memory

import (
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

func ipv4(i int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}) }

func guest(of ratelimit.Consumer, room, user int, addr netip.Addr) ratelimit.Consumer {
	return of.InRoom(uint64(room)).AsUser(strconv.Itoa(user)).From(addr)
}

// greedyParties returns the i-th consumer of one party that spreads its memory over all other kinds. i is below 200.
var greedyParties = map[string]func(i int) ratelimit.Consumer{
	"app":     func(i int) ratelimit.Consumer { return guest(app(2), i, i, ipv4(i)) },
	"room":    func(i int) ratelimit.Consumer { return guest(app(1), 0, i, ipv4(i)) },
	"user":    func(i int) ratelimit.Consumer { return guest(app(1), i, 0, ipv4(i)) },
	"address": func(i int) ratelimit.Consumer { return guest(app(byte(i)), i, i, ipv4(0)) },
	"subnet": func(i int) ratelimit.Consumer {
		return guest(app(byte(i)), i, i, netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 7: byte(i)}))
	},
	"unlisted apps": func(i int) ratelimit.Consumer {
		return guest(ratelimit.AppConsumer([32]byte{1: byte(i)}, false), i, i, ipv4(i))
	},
	"user in the same room and NAT": func(int) ratelimit.Consumer { return guest(app(1), 200, 0, ipv4(200)) },
}

var modestGuest = guest(app(1), 200, 200, ipv4(200))

// Rule 40.1: Whoever holds the most memory loses first, and logins need none.
//
// The modest guest has the largest body of all, but its parties use less.
func TestBodiesOfWhoeverUsesTheMostAreEvicted(t *testing.T) {
	for name, greedy := range greedyParties {
		synctest.Test(t, func(t *testing.T) {
			budget, told := NewBudget(2000), make(chan struct{}, 200)
			fill := func(from int) {
				for i := from; i < from+100; i++ {
					budget.Reserve(greedy(i), -1, func() { told <- struct{}{} }).GrowTo(10)
				}
			}
			fill(0)
			body := budget.Reserve(modestGuest, 100, nil)
			if !body.GrowTo(50) || !body.GrowTo(100) {
				t.Fatalf("%s: the modest guest was refused", name)
			}
			synctest.Wait()
			if used, evictions := budget.Used(); used != 1000 || evictions != 10 || len(told) != 10 {
				t.Errorf("%s: %d bytes are used after %d evictions, and %d were told", name, used, evictions, len(told))
			}
			fill(100)
			if body.Evicted() {
				t.Errorf("%s: the modest guest was evicted", name)
			}
		})
	}
}

// The modest guest and its app's tunnel have the largest connections of all.
//
// Proves rule 40.1.
func TestConnectionsOfWhoeverUsesTheMostAreClosed(t *testing.T) {
	for name, greedy := range greedyParties {
		synctest.Test(t, func(t *testing.T) {
			budget := NewBudget(1000)
			conn := func(consumer ratelimit.Consumer, size int) *fakeConn {
				c := newFakeConn(budget)
				c.SetConsumer(consumer)
				c.Charge(size)
				return c
			}
			tunnel, modest := conn(app(1), 200), conn(modestGuest, 100)
			for i := range 200 {
				conn(greedy(i), 10)
			}
			synctest.Wait()
			if used, _ := budget.Used(); used != 1000 || tunnel.cut.Load() || modest.cut.Load() {
				t.Errorf("%s: %d bytes are used; the tunnel is cut: %v, the modest guest: %v", name, used, tunnel.cut.Load(), modest.cut.Load())
			}
		})
	}
}

func TestConnectionsAndBodiesEvictEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := NewBudget(1000)
		body := budget.Reserve(app(1), -1, nil)
		body.GrowTo(500)
		small := newFakeConn(budget)
		large := newFakeConn(budget)
		small.SetConsumer(app(2))
		large.SetConsumer(app(3))
		small.Charge(200)
		large.Charge(400)
		if !body.Evicted() || body.GrowTo(501) {
			t.Error("the body that uses the most is still there")
		}
		body.Release()
		large.Charge(400)
		if !budget.Reserve(app(1), -1, nil).GrowTo(100) {
			t.Error("a body was refused although a connection uses more")
		}
		synctest.Wait()
		if used, _ := budget.Used(); used != 300 || small.cut.Load() || !large.cut.Load() {
			t.Errorf("%d bytes are used; the small connection is cut: %v, the large one: %v", used, small.cut.Load(), large.cut.Load())
		}
	})
}

// equalGuests returns n guests of one app that rank the same when they use the same amount. A Tally is a sketch with a random seed,
// so it occasionally overcounts one of a dozen arbitrary guests.
func equalGuests(n int) []ratelimit.Consumer {
	for first := 0; ; first += n {
		var tally ratelimit.Tally
		var guests []ratelimit.Consumer
		for i := first; i < first+n; i++ {
			guests = append(guests, guest(app(1), i, i, ipv4(i)))
			tally.Add(guests[i-first], 1)
		}
		if !slices.ContainsFunc(guests, func(g ratelimit.Consumer) bool { return tally.Rank(g, 1) != tally.Rank(guests[0], 1) }) {
			return guests
		}
	}
}

func TestNewUploadEvictsNoneOfItsOwnSize(t *testing.T) {
	guests := equalGuests(11)
	newcomer, uploaders := guests[0], guests[1:]
	for length, buffer := range map[int64]int{70 << 10: 256 << 10, 3 << 20: 4 << 20} {
		budget := NewBudget(int64(20 * buffer))
		for _, uploader := range uploaders {
			budget.Reserve(uploader, length, nil).GrowTo(buffer)
		}
		if budget.Reserve(newcomer, length, nil).GrowTo(64 << 10) {
			t.Errorf("an upload of %d bytes has displaced an equal one that was almost complete", length)
		}
		if !budget.Reserve(newcomer, 20_000, nil).GrowTo(64 << 10) {
			t.Error("a small upload was refused")
		}
	}
}
