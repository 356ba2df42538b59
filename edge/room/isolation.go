package room

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
)

// suspectTimeout is the longest time that a suspect message holds a backend's isolation semaphore. It outlasts the
// tunnel of a backend that the message blocks. Otherwise other messages would follow, and be dropped with it.
const suspectTimeout = tunnel.SilentBackendTimeout + 2500*time.Millisecond

// Isolation is a session's hold on a backend's isolation semaphore. It is safe for concurrent use.
type Isolation struct {
	release atomic.Pointer[func()] // nil if the semaphore is not held
}

// Begin records that the session has acquired the semaphore. The semaphore is released by End, or after suspectTimeout.
func (i *Isolation) Begin(semaphore chan struct{}) {
	release := sync.OnceFunc(func() { <-semaphore })
	i.release.Store(&release)
	time.AfterFunc(suspectTimeout, release)
}

// End releases the semaphore if the session holds it. Call it when the backend has acknowledged a new message.
func (i *Isolation) End() {
	if i.release.Load() == nil {
		return
	}
	if release := i.release.Swap(nil); release != nil {
		(*release)()
	}
}
