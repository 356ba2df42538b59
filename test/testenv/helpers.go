package testenv

import (
	"encoding/hex"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// Check calls t.Fatal if err is not nil.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Unhex decodes hexadecimal digits, which spaces may group. It panics on anything else.
func Unhex(s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}

// Metric returns the sum of the samples that collect emits under a name. If labels are given, a sample must have exactly those.
func Metric(collect func(emit func(string, float64, ...string)), name string, labels ...string) (sum float64) {
	collect(func(n string, value float64, l ...string) {
		if n == name && (len(labels) == 0 || slices.Equal(l, labels)) {
			sum += value
		}
	})
	return sum
}

// HeapInUse returns the bytes of all reachable objects on the heap.
func HeapInUse() int {
	runtime.GC()
	runtime.GC() // sync.Pool frees its buffers only in the second cycle
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// CheckAllocLimit fails the test if f allocates more than 2*input bytes plus 64 KiB. It makes up to ten attempts, because
// allocations by other goroutines can inflate a measurement.
func CheckAllocLimit(t testing.TB, input int, f func()) {
	t.Helper()
	limit := uint64(2*input + 64<<10)
	var before, after runtime.MemStats
	for range 10 {
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		if after.TotalAlloc-before.TotalAlloc <= limit {
			return
		}
	}
	t.Fatalf("%d bytes allocated for %d bytes of input", after.TotalAlloc-before.TotalAlloc, input)
}
