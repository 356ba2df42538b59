package memory

import (
	"math/bits"
	"sync"
	"unsafe"
)

// MinBuffer is the capacity of the smallest pooled buffer.
const MinBuffer = 1 << 10

// pools has one pool each for buffers of 1, 4, 16, 64, 256 and 1,024 KiB. It stores pointers to their first bytes, because storing a slice
// would allocate.
var pools [6]sync.Pool

// sizeClass returns the index and buffer size of the smallest pool that fits n bytes. If no pool is large enough, index is
// at least len(pools).
func sizeClass(n int) (index, size int) {
	index = (bits.Len(uint(max(n, 1)-1)/MinBuffer) + 1) / 2
	return index, MinBuffer << (2 * index)
}

// TakeBuffer returns an empty buffer with a capacity of at least n bytes. Buffers up to 1 MiB are pooled and not zeroed.
func TakeBuffer(n int) []byte {
	index, size := sizeClass(n)
	if index >= len(pools) {
		return make([]byte, 0, n)
	}
	first, ok := pools[index].Get().(*byte)
	if ok {
		return unsafe.Slice(first, size)[:0]
	}
	return make([]byte, 0, size)
}

// ReturnBuffer recycles b if its capacity matches a pool's buffer size. b must start at the beginning of its underlying
// array, and the caller must not use it afterwards.
func ReturnBuffer(b []byte) {
	if index, size := sizeClass(cap(b)); index < len(pools) && size == cap(b) {
		if raceEnabled {
			spoil(b[:size])
		}
		pools[index].Put(unsafe.SliceData(b))
	}
}

// spoil fills a recycled buffer with zeros, so that a mistaken later read shows. The race detector reports such a read only if another
// goroutine happens to reuse the buffer in time. These writes are hidden from the detector, because tracking them would be slow.
//
//go:norace
func spoil(b []byte) { clear(b) }

// Grow returns b with space for n more bytes. If b is too small, Grow copies it to a buffer from TakeBuffer with at least twice the
// capacity, and recycles b, which the caller must then no longer use.
func Grow(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	moved := append(TakeBuffer(max(len(b)+n, 2*cap(b))), b...)
	ReturnBuffer(b)
	return moved
}
