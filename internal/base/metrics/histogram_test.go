package metrics

import (
	"fmt"
	"testing"
	"time"
)

func TestDurationsAreCountedInTheirBuckets(t *testing.T) {
	var h Histogram
	for _, d := range []time.Duration{0, 100 * time.Microsecond, 100*time.Microsecond + 1, 30 * time.Second, time.Minute} {
		h.Observe(d)
	}
	got := map[string]float64{}
	h.Collect("x_seconds", func(name string, value float64, labels ...string) { got[fmt.Sprint(name, labels)] = value })
	for series, want := range map[string]float64{
		"x_seconds_bucket[le 0.0001]": 2, "x_seconds_bucket[le 0.00025]": 3, "x_seconds_bucket[le 10]": 3,
		"x_seconds_bucket[le 30]": 4, "x_seconds_bucket[le +Inf]": 5, "x_seconds_sum[]": 90.000200001,
	} {
		if got[series] != want {
			t.Errorf("%s is %v, want %v", series, got[series], want)
		}
	}
	if len(got) != len(bounds)+2 {
		t.Errorf("%d series", len(got))
	}
}

func BenchmarkObserve(b *testing.B) {
	var h Histogram
	b.ReportAllocs()
	for i := range b.N {
		h.Observe(time.Duration(i))
	}
}
