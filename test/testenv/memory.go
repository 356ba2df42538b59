package testenv

import (
	"runtime"
	"testing"
)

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
