package client

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func (w *fixture) awaitParked() {
	w.T.Helper()
	testenv.WaitFor(w.T, "the client is parked", func() bool { return w.srv.wheel.all()[0].live.reader.Load() == readerActive })
}

// Proves rule untrusted.2.
func TestParkedClientIsPingedAndCut(t *testing.T) {
	w := newFixture(t, withManualSweep)
	c, s := w.joinD(origin)
	w.awaitParked()
	for range 4 {
		w.sweepAll(time.Now())
	}
	c.expect(0x89, "")
	c.expect(0x89, "")
	c.expectClose(wire.CodeGoingAway)
	s.AwaitLeave(t) // the client never closes its end
}

// Proves rule untrusted.2.
func TestSilentClientIsCutOutsideALoopToo(t *testing.T) {
	w := newFixture(t, withManualSweep, func(_ *Config, d *Deps, _ *fakeRouter) { d.Loops = nil })
	w.joinD(origin)
	reader := w.srv.wheel.all()[0]
	testenv.WaitFor(t, "the client is cut", func() bool {
		w.sweepAll(time.Now())
		return !reader.isOpen()
	})
}
