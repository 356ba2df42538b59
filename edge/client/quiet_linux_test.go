package client

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func (w *fixture) awaitParked() {
	w.t.Helper()
	testenv.WaitFor(w.t, "the client is parked", func() bool { return w.srv.parking.Len() == 1 })
}

func TestOnlyAClientThatSendsOftenKeepsItsReader(t *testing.T) {
	w := newFixture(t, withManualSweep)
	c, s := w.joinD()
	for range 2 {
		w.awaitParked()
		testenv.WaitFor(t, "the client keeps its reader", func() bool {
			c.send(0x82, "x")
			s.nextMessage(t)
			time.Sleep(time.Millisecond) // gives the reader the time to park
			return w.srv.parking.Len() == 0
		})
		testenv.WaitFor(t, "the sweep parks the silent client", func() bool {
			w.sweepAll(time.Now())
			return w.srv.parking.Len() == 1
		})
	}
}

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
	s.awaitLeave(t) // the client never closes its end
}

// A client that sends in every ping interval is never silent, and must not keep its reader for one early burst.
func TestClientParksAgainAfterABurst(t *testing.T) {
	w := newFixture(t, withManualSweep)
	c, s := w.joinD()
	reader := w.srv.wheel.all()[0]
	testenv.WaitFor(t, "the client keeps its reader", func() bool {
		c.send(0x82, "x")
		s.nextMessage(t)
		time.Sleep(5 * time.Millisecond) // gives the reader the time to park
		return w.srv.parking.Len() == 0
	})
	testenv.WaitFor(t, "the client parks", func() bool {
		if reader.readState.Load() == readerActive {
			w.sweepAll(time.Now())
		}
		c.send(0x82, "x")
		s.nextMessage(t)
		time.Sleep(5 * time.Millisecond)
		return w.srv.parking.Len() == 1
	})
}

func TestSilentClientIsCutEvenIfParkingFails(t *testing.T) {
	w := newFixture(t, withManualSweep)
	w.srv.parking.Close()
	w.joinD(origin)
	reader := w.srv.wheel.all()[0]
	testenv.WaitFor(t, "the client is cut", func() bool {
		w.sweepAll(time.Now())
		time.Sleep(5 * time.Millisecond) // gives an interrupted reader the time to restart
		return !reader.isOpen()
	})
}
