package chans

import (
	"context"
	"errors"
	"sync"
	"testing"
)

func TestBroadcastWakesOnlyEarlierWaiters(t *testing.T) {
	var s Signal
	s.Broadcast()
	first, second := s.Next(), s.Next()
	if IsClosed(first) {
		t.Error("a broadcast woke a later waiter")
	}
	s.Broadcast()
	if !IsClosed(first) || !IsClosed(second) {
		t.Error("a broadcast missed a waiter")
	}
}

func TestAwaitEndsWithItsContextAndHoldsTheLock(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var mu sync.Mutex
	mu.Lock()
	go func() {
		mu.Lock()
		defer mu.Unlock()
		cancel()
	}()
	if err := new(Signal).Await(ctx, &mu); !errors.Is(err, context.Canceled) || mu.TryLock() {
		t.Errorf("Await returned %v, want context.Canceled with the lock held", err)
	}
}
