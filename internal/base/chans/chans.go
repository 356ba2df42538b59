// Package chans has the ways in which goroutines wait, and wake each other through channels. It starts no goroutines.
package chans

import (
	"context"
	"sync"
	"sync/atomic"
)

// TrySend sends v on the channel c, and drops v if the send would block.
func TrySend[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}

// Wake signals a channel of capacity 1 without blocking. It does nothing if a signal is already pending, or if the channel is nil.
func Wake(c chan<- struct{}) { TrySend(c, struct{}{}) }

// IsClosed reports, without blocking, whether c is closed. Nothing may be sent on c, because a value would be taken for the close.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Wait blocks until c delivers a value or is closed, and then returns true. It returns false if ctx ends first.
func Wait[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

// Signal tells any number of goroutines about a change. The zero value is ready, and it is safe for concurrent use.
type Signal struct {
	next atomic.Pointer[chan struct{}] // nil unless Next was called since the last Broadcast
}

// Next returns a channel that the next Broadcast closes. To miss no change, call it before reading the state, or under the
// state's lock.
func (s *Signal) Next() <-chan struct{} {
	for {
		if c := s.next.Load(); c != nil {
			return *c
		}
		s.next.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

// Broadcast wakes all waiters, by closing the channel that Next has returned. Call it after the change.
func (s *Signal) Broadcast() {
	if c := s.next.Swap(nil); c != nil {
		close(*c)
	}
}

// Await waits for the next Broadcast like [sync.Cond.Wait], but returns the error of ctx if that ends first. The caller holds mu, which is
// unlocked during the wait.
func (s *Signal) Await(ctx context.Context, mu *sync.Mutex) error {
	next := s.Next()
	mu.Unlock()
	defer mu.Lock()
	if !Wait(ctx, next) {
		return ctx.Err()
	}
	return nil
}
