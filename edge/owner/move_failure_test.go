package owner

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestOnlyANewBackendRenewsTheTriedOnes(t *testing.T) {
	for second, want := range map[wire.BackendID][]wire.BackendID{1: {1, 2}, 2: nil} {
		synctest.Test(t, func(t *testing.T) {
			s := triedBackends{rooms: env.Expiring[room.Key, triedList]{Limit: 1}}
			key := room.Key{ID: 7}
			s.add(key, 2)
			time.Sleep(triedTTL * 3 / 4)
			s.add(key, second)
			if _, ok := s.add(room.Key{ID: 8}, 1); ok {
				t.Error("a full set has taken another room")
			}
			time.Sleep(triedTTL / 2)
			if got := s.of(key); !slices.Equal(got, want) {
				t.Errorf("after backends 2 and %d: tried %v, want %v", second, got, want)
			}
		})
	}
}

func TestASeriesOfFailuresEndsAfterItsHandlersGap(t *testing.T) {
	for handler, want := range map[wire.Handler]int{wire.HandlerEvery: 1, wire.HandlerSave: 2, wire.HandlerRejoined: 2} {
		synctest.Test(t, func(t *testing.T) {
			s := newHandlerFailures()
			fail := func() int { return s.update(room.Key{ID: 7}, handler, func(s *failureSeries) { s.count++ }).count }
			fail()
			time.Sleep(15 * time.Second)
			if got := fail(); got != want {
				t.Errorf("%v: %d failures in a row, want %d", handler, got, want)
			}
		})
	}
}
