package owner

import (
	"testing"
	"time"
)

func TestGraceAfterAnOutage(t *testing.T) {
	var g graceKeeper
	at := time.Unix(1000, 0)
	if got := g.afterOutage(at); got != 0 {
		t.Errorf("%v without an outage", got)
	}
	g.noteOutage(at)
	for since, want := range map[time.Duration]time.Duration{0: outageGrace, time.Second: outageGrace - time.Second, time.Hour: 0} {
		if got := g.afterOutage(at.Add(since)); got != want {
			t.Errorf("%v after the outage: %v, want %v", since, got, want)
		}
	}
}
