package pipe

import "runtime"

// Pacer keeps a crowd of goroutines out of the run queue. Go has no priorities, so thousands of runnable handshakes would delay
// Raft's heartbeats and the lease renewals by seconds. The node would then lose its lease, which adds to its load.
type Pacer chan struct{}

// NewPacer returns a Pacer that lets perTurn goroutines continue in each turn of the run queue.
func NewPacer(perTurn int) Pacer { return make(Pacer, perTurn) }

// Wait lets the other runnable goroutines go first. Callers continue in the order of their calls. The wait depends on no peer.
// Unlike Yield it does not poll the network, because the 10 ms between the runtime's own polls delay no heartbeat much.
func (p Pacer) Wait() {
	p <- struct{}{}
	runtime.Gosched()
	<-p
}
