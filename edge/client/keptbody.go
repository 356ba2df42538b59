package client

import (
	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/internal/pipe"
)

var problemNoMemory = gateway.Unavailable("busy", "The node has no memory for the request body (--buffer-memory). Try again.")

// keptBody is the copy of a request's body from which each attempt starts. It counts against the memory budget.
type keptBody struct {
	request *request
	bytes   []byte            // pooled
	dropped bool              // bytes lacks something that the client has sent
	memory  *pipe.Reservation // nil while bytes is small
	evicted chan struct{}     // closed when the budget has taken the memory back; nil without a reservation
}

// add reserves memory as the bytes arrive, so that announcing a large body costs nothing. If it fails, the copy is dropped.
func (k *keptBody) add(part []byte) (ok bool) {
	if k.dropped {
		return false
	}
	if size := len(k.bytes) + len(part); size > cap(k.bytes) {
		grown := pipe.TakeBuffer(max(size, min(2*cap(k.bytes), k.request.maxMessage)))
		if cap(grown) > sessionBufferSize && !k.reserve(cap(grown)) {
			pipe.ReturnBuffer(grown)
			k.drop()
			return false
		}
		grown = append(grown, k.bytes...)
		pipe.ReturnBuffer(k.bytes)
		k.bytes = grown
	}
	k.bytes = append(k.bytes, part...)
	return true
}

func (k *keptBody) reserve(size int) bool {
	if r := k.request; k.memory == nil {
		evicted := make(chan struct{})
		k.evicted = evicted
		k.memory = r.srv.deps.Memory.Reserve(r.consumer, min(r.http.ContentLength, int64(r.maxMessage)), func() {
			close(evicted)
			if !r.sent.Load() { // otherwise the request only loses its repeats
				r.stop(problemNoMemory)
			}
		})
	}
	return k.memory.GrowTo(size)
}

func (k *keptBody) isEvicted() bool { return k.memory.Evicted() }

func (k *keptBody) drop() {
	if k.dropped {
		return
	}
	pipe.ReturnBuffer(k.bytes)
	k.memory.Release()
	k.bytes, k.evicted, k.dropped = nil, nil, true
}
