package memory

import (
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

// Shared is a reference-counted message that several connections send from a single copy. Only refs changes while anyone has a
// reference.
type Shared struct {
	b        []byte             // the contents, in a pooled buffer
	refs     atomic.Int32       // 0 only while the Shared is in sharedPool
	budget   *Budget            // counts cap(b); nil means unlimited
	consumer ratelimit.Consumer // against whom it counts
}

var sharedPool = sync.Pool{New: func() any { return new(Shared) }}

// Share copies p into a new Shared message and charges its memory to consumer, which may cause evictions. The caller has one reference and
// must call Release.
func (b *Budget) Share(consumer ratelimit.Consumer, p []byte) *Shared {
	return b.ShareNoCopy(consumer, append(TakeBuffer(len(p)), p...))
}

// ShareNoCopy returns a Shared message with one reference, and takes ownership of buf, which must come from TakeBuffer. It charges the
// buffer's capacity to consumer, and evicts accounts or reservations if the Budget is then exceeded.
func (b *Budget) ShareNoCopy(consumer ratelimit.Consumer, buf []byte) *Shared {
	s := sharedPool.Get().(*Shared)
	s.b = buf
	s.budget = b
	s.consumer = consumer
	s.refs.Store(1)

	if b != nil {
		b.mu.Lock()
		b.add(consumer, int64(cap(s.b)))
		b.evictToFit()
		b.mu.Unlock()
	}
	return s
}

// Bytes returns the message's contents. The slice is valid until Release and must not be modified.
func (s *Shared) Bytes() []byte { return s.b }

// Retain adds a reference. The caller must have one already.
func (s *Shared) Retain() { s.refs.Add(1) }

// Release drops one reference. The last call takes the message's bytes off the Budget, and returns its buffer to the pool.
func (s *Shared) Release() {
	remaining := s.refs.Add(-1)
	if remaining > 0 {
		return
	}

	if b := s.budget; b != nil {
		b.mu.Lock()
		b.add(s.consumer, -int64(cap(s.b)))
		b.mu.Unlock()
	}

	ReturnBuffer(s.b)
	s.b = nil
	s.budget = nil
	sharedPool.Put(s)
}
