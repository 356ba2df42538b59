package env

import (
	"strconv"
	"testing"
	"testing/synctest"
)

func TestLogFloodSilencesOnlyItsOwnKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e Env
		for i := range 2 * maxLogKeys {
			if got := e.MayLog("refused", strconv.Itoa(i)); got != (i < maxLogKeys) {
				t.Errorf("MayLog of key %d = %v", i, got)
			}
		}
		if !e.MayLog("link", "") {
			t.Error("the flood silenced another kind")
		}
	})
}
