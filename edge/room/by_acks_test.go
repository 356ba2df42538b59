package room

import (
	"testing"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/internal/protocol/delivery"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// newInFlightLog returns a log for which every backend is gone.
func newInFlightLog() *InFlightLog {
	var log InFlightLog
	log.init(&env.Env{Table: placement.New()})
	return &log
}

func TestSecondCrashMakesAMessageSuspectAndThirdDropsIt(t *testing.T) {
	for name, c := range map[string]struct {
		crashes           [][2]uint64 // the first and last message in flight
		lastSuspect, drop uint64
	}{
		"one crash":                   {[][2]uint64{{1, 3}}, 0, 0},
		"two with other messages":     {[][2]uint64{{1, 3}, {4, 5}}, 0, 0},
		"two with a message in both":  {[][2]uint64{{1, 3}, {3, 5}}, 5, 0},
		"a third with a suspect":      {[][2]uint64{{1, 3}, {1, 3}, {2, 2}}, 3, 2},
		"a third with later messages": {[][2]uint64{{1, 3}, {1, 3}, {4, 4}}, 3, 0},
	} {
		log := newInFlightLog()
		info := &tunnel.Session{Room: 7, User: "ann"}
		for i, messages := range c.crashes {
			log.Add(wire.AppID{}, wire.BackendID(i+1), []InFlight{{SenderOf(info), wire.Epoch(i + 1), messages[0], messages[1]}})
		}
		if lastSuspect, drop := log.judge(wire.AppID{}, info, nil); lastSuspect != c.lastSuspect || drop != c.drop {
			t.Errorf("%s: suspect up to %d and drop %d, want %d and %d", name, lastSuspect, drop, c.lastSuspect, c.drop)
		}
	}
}

func TestWhichCrashASessionCountsItself(t *testing.T) {
	for name, c := range map[string]struct{ inFlight, reported, shared, want bool }{
		"an unreported one":            {inFlight: true, want: true},
		"with nothing in flight":       {},
		"a reported one":               {inFlight: true, reported: true},
		"after a turn that was shared": {inFlight: true, shared: true},
	} {
		log := newInFlightLog()
		if c.reported {
			log.Add(wire.AppID{}, 3, nil)
		}
		var messages delivery.ToBackend
		messages.Start(1)
		if c.inFlight {
			messages.Sent(1)
		}
		var x byAcks
		x.turn.shared.Store(c.shared)
		x.noteCrash(log, Row{Backend: 3, Epoch: 1}, &messages)
		if got := len(x.unreported) == 1; got != c.want || x.turn.shared.Load() {
			t.Errorf("%s: the session has the crashes %v, and shared is %v", name, x.unreported, x.turn.shared.Load())
		}
	}
}
