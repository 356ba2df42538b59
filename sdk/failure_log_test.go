package sdk

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestARepeatedFailureKeepsItsNumberUntilItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log failureLog
		log.add(1, "a", wire.HandlerJoin)
		log.add(2, "b", wire.HandlerJoin)
		time.Sleep(9 * time.Minute)
		log.add(1, "a", wire.HandlerJoin)
		if got := log.after(1); len(got) != 1 || got[0].Room != 2 || got[0].Age != 9*time.Minute {
			t.Errorf("after the first entry: %+v", got)
		}

		time.Sleep(time.Minute)
		want := wire.FailedFunction{Number: 1, Room: 1, Name: "a", Handler: wire.HandlerJoin, Age: time.Minute}
		if got := log.after(0); len(got) != 1 || got[0] != want {
			t.Errorf("after ten minutes: %+v", got)
		}
	})
}

func TestNoisyHandlersMaskNoOtherAndEndTheList(t *testing.T) {
	var log failureLog
	var room wire.RoomID
	flood := func() {
		for range 2 * maxLoggedFailures {
			room++
			log.add(room, "", wire.HandlerEvery)
			log.add(room, "", wire.HandlerMessage)
		}
	}
	log.add(0, "", wire.HandlerJoin)
	flood()
	log.add(0, "", wire.HandlerCreate)
	flood()

	all := log.after(0)
	counts := map[wire.Handler]int{}
	for _, f := range all {
		counts[f.Handler]++
	}
	if len(all) != maxLoggedFailures || counts[wire.HandlerJoin] != 1 || counts[wire.HandlerCreate] != 1 || counts[wire.HandlerEvery] != 255 {
		t.Errorf("the log has %v", counts)
	}
	flood()
	if more := log.after(all[len(all)-1].Number); len(more) > 0 {
		t.Errorf("the list has grown by %d entries", len(more))
	}
}
