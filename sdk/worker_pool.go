package sdk

import (
	"sync"
	"sync/atomic"
)

const maxIdleWorkers = 64

// workerPool has the goroutines of a backend, and among them the workers that run the rooms' handlers. It is safe for concurrent use.
type workerPool struct {
	sync.WaitGroup // Backend.Run waits for it

	handoff chan *Room    // passes a room to an idle worker; unbuffered
	busy    atomic.Int64  // the rooms that have a worker; each worker subtracts its own
	idle    atomic.Int64  // the workers that wait at handoff
	stopped chan struct{} // closed when Backend.Run returns; the next Run replaces it, when all goroutines have exited
}

// start hands r to a worker, which runs handlers until the inbox is empty.
func (p *workerPool) start(r *Room) {
	p.busy.Add(1)
	select {
	case p.handoff <- r:
	default:
		p.Go(func() { p.work(r) })
	}
}

// work drains r's inbox and then waits for another room. Reusing the goroutine avoids growing a new stack for each room.
func (p *workerPool) work(r *Room) {
	for {
		r.drainInbox()
		idle := p.idle.Add(1)
		if idle > maxIdleWorkers {
			p.idle.Add(-1)
			return
		}
		select {
		case r = <-p.handoff:
			p.idle.Add(-1)
		case <-p.stopped:
			return
		}
	}
}
