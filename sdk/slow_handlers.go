package sdk

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// slowAfter is the sampling interval. A handler that two samples in a row find running becomes a stall.
const slowAfter = time.Second

// A handlerCall identifies one call of a room's handler, by a serial number and the handler's number in the low byte. Zero means none.
type handlerCall uint32

func (c handlerCall) handler() wire.Handler { return wire.Handler(uint8(c)) }

// runningHandler publishes the call that a room's worker is in. Sampling it keeps timers and clocks off the path of each message.
type runningHandler struct {
	call   atomic.Uint32
	serial uint32 // owned by the room's worker
}

func (h *runningHandler) begin(handler wire.Handler) {
	h.serial++
	h.call.Store(h.serial<<8 | uint32(handler))
}

func (h *runningHandler) end() { h.call.Store(0) }

func (h *runningHandler) current() handlerCall { return handlerCall(h.call.Load()) }

// slowCauses has the stall cause of each handler, whose text is the handler's name.
var slowCauses = sync.OnceValue(func() map[wire.Handler]*stallCause {
	const unknown wire.Handler = 0
	causes := map[wire.Handler]*stallCause{}
	for handler := wire.HandlerCreate; handler.String() != unknown.String(); handler++ {
		causes[handler] = &stallCause{wire.WaitSlowHandler, handlerName(handler)}
	}
	return causes
})

// watchHandlers turns slow handlers into stalls until Run returns.
func (b *Backend) watchHandlers() {
	var previous map[*Room]handlerCall
	for tick := time.Tick(slowAfter); ; {
		select {
		case <-tick:
		case <-b.workers.stopped:
			return
		}

		calls := b.runningCalls()
		for r, call := range calls {
			if call == previous[r] {
				b.stalls.noteSlow(&r.roomEnv, call)
			}
		}
		previous = calls
	}
}

func (b *Backend) runningCalls() map[*Room]handlerCall {
	if b.workers.busy.Load() == 0 {
		return nil
	}
	calls := map[*Room]handlerCall{}
	for _, r := range b.allRooms() {
		if call := r.running.current(); call != 0 {
			calls[r] = call
		}
	}
	return calls
}
