package request

import (
	"runtime/debug"
	"testing"
	"unsafe"
)

//go:noinline
func useStack() {
	var frame [handlerStack * 7 / 8]byte
	keep(frame[:])
}

// The compiler must neither drop the frame of growStack, nor move it to the heap.
func TestGrownStackDoesNotMove(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	var local byte
	address := func() uintptr { return uintptr(unsafe.Pointer(&local)) }

	growStack()
	before := address()
	useStack()
	if address() != before {
		t.Error("the stack has grown again")
	}
}
