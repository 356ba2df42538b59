package sdk

import (
	"sync"
	"sync/atomic"
)

const maxIdleWorkers = 64

// workerPool runs the rooms' workers on goroutines that it reuses, and counts all goroutines of a backend so that Backend.Run can wait for
// them. It is safe for concurrent use.
type workerPool struct {
	sync.WaitGroup // Backend.Run waits for it

	handoff chan *worker  // passes a worker to an idle goroutine; unbuffered
	busy    atomic.Int64  // the workers that have events; each subtracts itself
	idle    atomic.Int64  // the goroutines that wait at handoff
	stopped chan struct{} // closed when Backend.Run returns; the next Run replaces it, when all goroutines have exited
}

// start hands a room's worker to an idle goroutine, or else to a new one, which runs the room's events until its inbox is empty.
func (p *workerPool) start(w *worker) {
	p.busy.Add(1)
	select {
	case p.handoff <- w:
	default:
		p.Go(func() { p.work(w) })
	}
}

// work runs the events in w's inbox, and then waits for further workers and does the same for them. It returns when the pool stops, or
// already has maxIdleWorkers idle goroutines. Reusing the goroutine avoids growing a new stack for each room.
func (p *workerPool) work(w *worker) {
	for {
		w.drainInbox()
		idle := p.idle.Add(1)
		if idle > maxIdleWorkers {
			p.idle.Add(-1)
			return
		}
		select {
		case w = <-p.handoff:
			p.idle.Add(-1)
		case <-p.stopped:
			return
		}
	}
}
