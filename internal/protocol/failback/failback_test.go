package failback

import (
	"testing"
	"time"
)

var start = time.Unix(1000, 0)

func TestOnlyALastingReturnResetsTheWait(t *testing.T) {
	const lasting = time.Minute
	w := Wait{First: time.Second, Max: 5 * time.Second}
	returnFor := func(d time.Duration) func() {
		return func() {
			w.Returned(start)
			w.Lost(start.Add(d), lasting)
		}
	}

	for _, step := range []struct {
		name string
		do   func()
		want time.Duration
	}{
		{"a failed return", w.SetBack, 2 * time.Second},
		{"a short return", returnFor(lasting - 1), 4 * time.Second},
		{"a loss without a return", func() { w.Lost(start.Add(time.Hour), lasting) }, 4 * time.Second},
		{"a setback near the limit", w.SetBack, 5 * time.Second},
		{"a lasting return", returnFor(lasting), time.Second},
	} {
		step.do()
		if got := w.Length(); got != step.want {
			t.Errorf("after %s: the wait is %v, want %v", step.name, got, step.want)
		}
	}
}

func TestPlaceIsSteadyAfterAWaitWithoutABreak(t *testing.T) {
	w := Wait{First: time.Minute, Max: time.Hour}
	var h HealthySince[string]
	h.Observe([]string{"steady", "flapping", "gone"}, start)
	h.Observe([]string{"steady", "gone"}, start.Add(time.Second))
	h.Observe([]string{"steady", "flapping"}, start.Add(2*time.Second))

	end := start.Add(w.First)
	if h.IsSteady("steady", &w, end.Add(-1)) {
		t.Error("a place is steady before the end of the wait")
	}
	for place, want := range map[string]bool{"steady": true, "flapping": false, "gone": false} {
		if got := h.IsSteady(place, &w, end); got != want {
			t.Errorf("%s is steady: %v, want %v", place, got, want)
		}
	}
}
