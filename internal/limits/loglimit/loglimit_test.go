package loglimit

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogFloodSilencesOnlyItsOwnKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		for i := range 2 * maxKeys {
			if got := l.Allow("refused", strconv.Itoa(i)); got != (i < maxKeys) {
				t.Errorf("Allow of key %d = %v", i, got)
			}
		}
		if !l.Allow("link", "") {
			t.Error("the flood silenced another kind")
		}
		time.Sleep(Interval)
		if !l.Allow("refused", "new") || l.Allow("refused", "new") {
			t.Error("want one line of the flooded kind after the interval")
		}
	})
}
