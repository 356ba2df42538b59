package overload

import (
	"crypto"
	"crypto/ed25519"
	"crypto/tls"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestHeldClientsGoFirstAndOthersInTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, order := NewSlots(1, nil), make(chan string, 3)
		first := s.Take()
		taken := make(chan Slot)
		for _, name := range []string{"a", "b"} {
			go func() {
				slot := s.Take()
				order <- name
				taken <- slot
			}()
			synctest.Wait()
		}
		go func() {
			s.Pass()
			order <- "held"
		}()
		synctest.Wait()
		if len(order) > 0 || s.Waiting() != 3 {
			t.Fatalf("%d have passed a taken slot, and %d wait", len(order), s.Waiting())
		}
		s.Release(first)
		synctest.Wait()
		got := []string{<-order, <-order}
		slices.Sort(got)
		if !slices.Equal(got, []string{"a", "held"}) || len(order) > 0 {
			t.Errorf("%v and %d more have had a turn", got, len(order))
		}
		s.Release(<-taken)
		s.Release(<-taken)
	})
}

func TestStuckHolderIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := NewSlots(1, nil), time.Now()
		stuck := s.Take()
		next := s.Take()
		if waited := time.Since(start); waited != stuckAfter {
			t.Errorf("waited for %v", waited)
		}
		s.Release(stuck)
		s.Release(next)
		if s.free != 1 {
			t.Errorf("%d of 1 slots are free", s.free)
		}
	})
}

// Proves rule untrusted.8.
func TestSlotsStayBelowTheQuota(t *testing.T) {
	for name, tc := range map[string]struct{ players, least, most float64 }{
		"alone":                 {0, 0.38, 0.42},
		"beside players":        {0.2, 0.18, 0.22},
		"players take too much": {0.5, 0.04, 0.06},
	} {
		synctest.Test(t, func(t *testing.T) {
			var work time.Duration
			start := time.Now()
			s := NewSlots(1, NewQuota(func() float64 { return 0.5 }, func() time.Duration { return work + time.Duration(tc.players*float64(time.Since(start))) }))
			var crowd sync.WaitGroup
			for range 1000 {
				crowd.Go(func() {
					defer s.Release(s.Take())
					time.Sleep(time.Millisecond)
					work += time.Millisecond
				})
			}
			crowd.Wait()
			if cores := work.Seconds() / time.Since(start).Seconds(); cores < tc.least || cores > tc.most {
				t.Errorf("%s: admission has used %.2f of 0.5 cores", name, cores)
			}
		})
	}
}

// Rule untrusted.5: An overloaded node refuses only newcomers, and asks nobody to move.
func TestOnlyALastingDelayIsOverload(t *testing.T) {
	var log testenv.Buffer
	m := NewMonitor(NewSlots(1, nil), nil, slog.New(slog.NewTextHandler(&log, nil)))
	for i, step := range []struct {
		delay                  time.Duration
		samples                int
		busy, late, overloaded bool
	}{
		{time.Minute, 1, false, true, false}, // a paused process
		{busyDelay, maxPerSample, false, false, false},
		{busyDelay, 100, false, false, false},
		{2 * busyDelay, busySamples, true, false, false},
		{0, busyFor, true, false, false},
		{0, 16, false, false, false},
		{overloadDelay, maxLateness - 1, true, true, false},
		{overloadDelay, 1, true, true, true},
		{time.Second, 100, true, true, true},
		{0, maxLateness - 1, true, true, true},
		{0, 1, true, false, false},
	} {
		for range step.samples {
			m.record(step.delay)
		}
		if gauge := testenv.Metric(m.Collect, "overloaded"); m.IsBusy() != step.busy || m.IsLate() != step.late || m.IsOverloaded() != step.overloaded || (gauge == 1) != step.overloaded {
			t.Errorf("step %d: busy is %v, late %v, overloaded %v, and its metric %v", i, m.IsBusy(), m.IsLate(), m.IsOverloaded(), gauge)
		}
	}
	if lines := strings.Split(strings.TrimSpace(log.String()), "\n"); len(lines) != 3 || !strings.Contains(lines[0], "is busy") || !strings.Contains(lines[1], "is overloaded") {
		t.Errorf("the log is %q", lines)
	}
}

// Proves rule untrusted.8.
func TestSignatureWaitsForASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		public, private, _ := ed25519.GenerateKey(nil)
		s, signed := NewSlots(1, nil), make(chan []byte, 10)
		config := s.LimitSigning(&tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return &tls.Certificate{PrivateKey: private}, nil
		}})
		cert, err := config.GetCertificate(nil)
		testenv.Check(t, err)
		slot := s.Take()
		for range cap(signed) {
			go func() {
				signature, _ := cert.PrivateKey.(crypto.Signer).Sign(nil, []byte("hello"), crypto.Hash(0))
				signed <- signature
			}()
		}
		synctest.Wait()
		if len(signed) > 0 || s.Waiting() != 1 {
			t.Errorf("%d have signed without a slot, and %d are ahead of the next TCP client", len(signed), s.Waiting())
		}
		s.Release(slot)
		if !ed25519.Verify(public, []byte("hello"), <-signed) {
			t.Error("the signature is wrong")
		}
	})
}

// Steps are often much shorter than a rest.
func TestHandshakesKeepAQuarterOfTheirSpeedWhilePlayersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSlots(1, nil)
		m := NewMonitor(s, nil, slog.New(slog.DiscardHandler))
		for delay, want := range map[time.Duration]time.Duration{time.Second: 400 * time.Millisecond, 0: 100 * time.Millisecond} {
			m.record(delay)
			start := time.Now()
			for range 1000 {
				slot := s.Take()
				time.Sleep(100 * time.Microsecond)
				s.Release(slot)
			}
			if took := time.Since(start); took != want {
				t.Errorf("with a delay of %v, 100 ms of work took %v", delay, took)
			}
		}
	})
}

func TestRaisedQuotaIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cores, start := 0.1, time.Now()
		q := NewQuota(func() float64 { return cores }, func() time.Duration { return time.Since(start) / 2 })
		time.Sleep(time.Second)
		before := q.settle(time.Now())
		cores = 2
		time.Sleep(quotaRefresh)
		if after := q.settle(time.Now()); before == 0 || after > 0 {
			t.Errorf("admission rests for %v, and after the change for %v", before, after)
		}
	})
}

func TestHeldClientsCannotKeepHandshakesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSlots(1, nil)
		first := s.Take()
		for range 3 * heldPerFresh {
			go s.Pass()
		}
		behind := make(chan int)
		go func() {
			defer s.Release(s.Take())
			behind <- s.Waiting()
		}()
		synctest.Wait()
		s.Release(first)
		if n := <-behind; n != 2*heldPerFresh {
			t.Errorf("%d held clients were left at the handshake's turn", n)
		}
	})
}
