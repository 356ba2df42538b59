// Package eventlog records events so that a test can wait for them. It never drops an event and starts no goroutines.
package eventlog

import (
	"context"
	"slices"
	"sync"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// Log is an append-only list that is safe for concurrent use. The zero value is empty.
type Log[T any] struct {
	mu      sync.Mutex
	events  []T
	err     error
	changed chans.Signal // at each Add or Close

	next int // index of the event that the next call to Next returns
}

// Add appends an event.
func (l *Log[T]) Add(event T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, event)
	l.changed.Broadcast()
}

// Close marks the end of the log with err, which must not be nil. Once they run out of events, Wait and Next return err
// instead of blocking. Only the first call has an effect.
func (l *Log[T]) Close(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
	}
	l.changed.Broadcast()
}

// Err returns the error that was passed to Close, or nil.
func (l *Log[T]) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// All returns the events so far. The caller must not modify them.
func (l *Log[T]) All() []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.events)
}

// Filter returns the recorded events for which match returns true.
func (l *Log[T]) Filter(match func(T) bool) (found []T) {
	for _, event := range l.All() {
		if match(event) {
			found = append(found, event)
		}
	}
	return found
}

// Wait returns the first matching event whose index is at least from, and the index after that event. It blocks until such
// an event exists, the log is closed or ctx is canceled.
func (l *Log[T]) Wait(ctx context.Context, from int, match func(T) bool) (event T, next int, err error) {
	for {
		l.mu.Lock()
		events := l.events
		err := l.err
		changed := l.changed.Next()
		l.mu.Unlock()
		for ; from < len(events); from++ {
			if match(events[from]) {
				return events[from], from + 1, nil
			}
		}
		if err != nil {
			return event, from, err
		}
		if !chans.Wait(ctx, changed) {
			return event, from, context.Cause(ctx)
		}
	}
}

// Next returns the next unread event, waiting for it if necessary. It must not be called concurrently.
func (l *Log[T]) Next(ctx context.Context) (event T, err error) {
	event, l.next, err = l.Wait(ctx, l.next, func(T) bool { return true })
	return event, err
}

// WaitClosed waits until the log is closed and returns the error passed to Close. If ctx is canceled first, it returns the
// cause.
func (l *Log[T]) WaitClosed(ctx context.Context) error {
	_, _, err := l.Wait(ctx, 0, func(T) bool { return false })
	return err
}
