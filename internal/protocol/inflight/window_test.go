package inflight

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	initial = 512 << 10
	part    = wire.MaxFragment
)

// path is a receiver that takes rate bytes per second, and acknowledges every fourth message.
type path struct {
	roundTrip time.Duration
	rate      int
}

// transfer returns the most bytes that were in flight. It leaves the window full.
func (p path) transfer(w *Window, size int) (most int) {
	var acks []time.Time
	var taken time.Time
	for sent, acked := 0, 0; ; {
		for ; !w.IsFull(); sent++ {
			w.Sent(part)
			if earliest := time.Now().Add(p.roundTrip); taken.Before(earliest) {
				taken = earliest
			}
			taken = taken.Add(part * time.Second / time.Duration(p.rate))
			acks = append(acks, taken)
		}
		most = max(most, (sent-acked)*part)
		if acked*part >= size {
			return most
		}
		acked += 4
		time.Sleep(time.Until(acks[acked-1]))
		w.Acked(uint64(acked))
	}
}

// Rule web.5: A body's window grows only for a distant and fast receiver, within one limit for the process.
func TestWindowFillsADistantLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, start := &Window{Initial: initial, Grows: true}, time.Now()
		defer w.Close()
		most := path{100 * time.Millisecond, 12_500_000}.transfer(w, 20_000_000)
		if took := time.Since(start); took > 2*time.Second || most < 2<<20 || most > wire.MaxWindow+part {
			t.Errorf("20 MB took %v, with up to %d bytes in flight", took, most)
		}
	})
}

// TCP doubles its rate in each round trip, and the window must stay ahead of that.
//
// Proves rule distance.7.
func TestWindowKeepsUpWithSlowStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Window{Initial: initial, Grows: true}
		defer w.Close()
		sent, acked := 0, 0
		for burst := 1; burst*part <= wire.MaxWindow; burst *= 2 {
			for ; !w.IsFull(); sent++ {
				w.Sent(part)
			}
			if sent-acked < burst {
				t.Fatalf("TCP could send %d messages, but the window allows %d", burst, sent-acked)
			}
			time.Sleep(280 * time.Millisecond)
			acked += burst
			w.Acked(uint64(acked))
		}
	})
}

// Proves rule web.5.
func TestWindowGrowsOnlyForADistantAndFastReceiver(t *testing.T) {
	for name, test := range map[string]struct {
		path
		grows bool
	}{
		"near":      {path{time.Millisecond, 1 << 30}, true},
		"busy":      {path{25 * time.Millisecond, 1 << 30}, true},
		"slow":      {path{100 * time.Millisecond, 800_000}, true},
		"very slow": {path{100 * time.Millisecond, 10_000}, true},
		"older":     {path{100 * time.Millisecond, 1 << 30}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := &Window{Initial: initial, Grows: test.grows}
			defer w.Close()
			if most := test.transfer(w, 20<<20); most != initial {
				t.Errorf("%s: %d bytes were in flight", name, most)
			}
		})
	}
}

func TestWindowShrinksWhenItsReceiverSlowsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Window{Initial: initial, Grows: true}
		defer w.Close()
		path{100 * time.Millisecond, 1 << 30}.transfer(w, 20<<20)
		for range 100 {
			time.Sleep(time.Second)
			for w.Acked(w.lastAcked + 4); !w.IsFull(); {
				w.Sent(part)
			}
		}
		if w.used != initial {
			t.Errorf("%d bytes are in flight", w.used)
		}
	})
}

// Proves rule web.5.
func TestStalledWindowsShareOneLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		windows, used := make([]Window, 10), 0
		for i := range windows {
			windows[i] = Window{Initial: initial, Grows: true}
			path{100 * time.Millisecond, 1 << 30}.transfer(&windows[i], 20<<20)
			used += windows[i].used
		}
		if used > maxBorrowed+len(windows)*(initial+part) {
			t.Errorf("%d bytes are in flight", used)
		}
		for i := range windows {
			windows[i].Close()
		}
		if n := borrowed.Load(); n != 0 {
			t.Errorf("closed windows hold %d bytes", n)
		}
	})
}
