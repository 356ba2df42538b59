package env

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestExpiringIsBoundedAndFreesExpiredEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := Expiring[int, int]{Limit: 10}
		for i := range 100 {
			if added := e.Add(i, i, time.Second); added != (i < e.Limit) {
				t.Errorf("Add(%d) = %v", i, added)
			}
		}
		time.Sleep(time.Second)
		if _, ok := e.Get(1); ok {
			t.Error("Get returned an expired entry")
		}
		e.Sweep()
		if len(e.entries) != 0 {
			t.Errorf("%d entries are left", len(e.entries))
		}
	})
}
