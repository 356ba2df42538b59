package memnet

import (
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/neterr"
)

func TestResettingLineBreaksStreamsAndRefusesDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, dialed, accepted := newStreamPair(t, Path{})
		n.Line("a", "b").SetReset(true)
		n.Line("b", "a").SetReset(true)
		_, _ = dialed.Write([]byte("x"))
		_, err := accepted.Read(make([]byte, 1))
		wantError(t, err, neterr.ConnReset)
		_, err = n.hosts["a"].Dial(t.Context(), "b:7946")
		wantError(t, err, neterr.ConnRefused)
	})
}

func TestLargeWriteStallsItsStreamUntilTheLimitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, dialed, accepted := newStreamPair(t, Path{Delay: time.Millisecond})
		line := n.Line("a", "b")
		line.SetMaxPacket(1200)
		for _, size := range []int{100, 2000, 100} {
			must(dialed.Write(make([]byte, size)))(t)
		}
		line.SetCut(false) // another change of the line releases nothing

		_ = accepted.SetReadDeadline(time.Now().Add(time.Second))
		got, err := io.ReadAll(accepted)
		wantError(t, err, os.ErrDeadlineExceeded)
		if len(got) != 100 || line.Dropped() != 1 {
			t.Errorf("read %d bytes with %d drops, want 100 and 1", len(got), line.Dropped())
		}

		line.SetMaxPacket(0)
		_ = accepted.SetReadDeadline(time.Time{})
		must(io.ReadFull(accepted, make([]byte, 2100)))(t)
	})
}

func TestRateDelaysAStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, dialed, accepted := newStreamPair(t, Path{})
		n.Line("a", "b").SetRate(100_000)
		began := time.Now()
		must(dialed.Write(make([]byte, 200_000)))(t)
		must(io.ReadFull(accepted, make([]byte, 200_000)))(t)
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("the transfer took %v, want 2s", took)
		}
	})
}
