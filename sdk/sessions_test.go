package sdk

import (
	"sync/atomic"
	"testing"
)

func TestEachClientCountsAsOneSession(t *testing.T) {
	ann, annAgain, bob := &Session{client: clientKey{User: "ann"}}, &Session{client: clientKey{User: "ann"}}, &Session{client: clientKey{User: "bob"}}
	ss := roomSessions{open: map[clientKey]*Session{}, total: new(atomic.Int64)}
	for _, step := range []struct {
		name string
		do   func()
		want int64
	}{
		{"two join", func() { ss.add(ann); ss.add(bob) }, 2},
		{"one is replaced", func() { ss.add(annAgain) }, 2},
		{"the replaced one leaves", func() { ss.remove(ann) }, 2},
		{"its successor leaves", func() { ss.remove(annAgain) }, 1},
		{"the room is gone", ss.dropAll, 0},
		{"one joins too late", func() { ss.add(ann) }, 0},
	} {
		step.do()
		if got := ss.total.Load(); got != step.want {
			t.Fatalf("%s: %d sessions, want %d", step.name, got, step.want)
		}
	}
}
