package memory

import "testing"

func TestBuffers(t *testing.T) {
	for _, n := range []int{0, 1, 1 << 10, 1<<10 + 1, 4<<10 + 1, 16<<10 + 1, 64<<10 + 1, 256<<10 + 1, 1 << 20, 1<<20 + 1} {
		b := TakeBuffer(n)
		if len(b) != 0 || cap(b) < n {
			t.Errorf("TakeBuffer(%d): len %d cap %d", n, len(b), cap(b))
		}
		ReturnBuffer(b)
	}
	ReturnBuffer(nil)
	ReturnBuffer(make([]byte, 5))
	b := append(TakeBuffer(10), "0123456789"...)
	for n := 1; n < 3<<20; n *= 3 {
		if b = Grow(b, n); cap(b)-len(b) < n || string(b) != "0123456789" {
			t.Fatalf("Grow(%d): %q, cap %d", n, b, cap(b))
		}
	}
}
