package pipe

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestPacerKeepsACrowdOutOfTheRunQueue(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		const crowd = 2000
		pacer, start := NewPacer(8), make(chan struct{})
		var served atomic.Int32
		for range crowd {
			go func() {
				<-start
				pacer.Wait()
				served.Add(1)
			}()
		}
		synctest.Wait()
		close(start)
		runtime.Gosched() // stands for a heartbeat that arrives behind the crowd
		if n := served.Load(); n > crowd/4 {
			t.Errorf("%d of %d goroutines have run first", n, crowd)
		}
		if synctest.Wait(); served.Load() != crowd {
			t.Errorf("only %d of %d goroutines have run", served.Load(), crowd)
		}
	})
}
