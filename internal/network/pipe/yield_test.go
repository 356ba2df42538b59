package pipe

import (
	"runtime"
	"sync/atomic"
	"testing"
)

// On a single processor, Yield lets a goroutine with network input run.
//
// Proves rule 15.5.
func TestYieldLetsReadersRun(t *testing.T) {
	if !rawSockets {
		t.Skip("needs descriptors")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	here, there := tcpPair(t)
	var read atomic.Int32
	received := make(chan struct{}, 1)
	go func() {
		defer close(received)
		b := make([]byte, 1)
		for read.Load() < 100 {
			if _, err := there.Read(b); err != nil {
				return
			}
			read.Add(1)
			received <- struct{}{}
		}
	}()
	late := 0
	for i := range int32(100) {
		Yield()
		if _, err := here.Write([]byte{1}); err != nil {
			t.Fatal(err)
		}
		if Yield(); read.Load() <= i {
			late++
		}
		<-received // wait for the reader, so that one OS scheduling delay counts only once
	}
	if late > 10 { // allow a few misses, because the kernel may delay delivery
		t.Errorf("%d of 100 bytes had not been read after Yield", late)
	}
	<-received
}

func BenchmarkYield(b *testing.B) {
	for b.Loop() {
		Yield()
	}
}
