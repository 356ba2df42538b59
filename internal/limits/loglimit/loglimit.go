// Package loglimit keeps repeated log lines from flooding the log. It lets one line of each kind pass per interval, and counts
// the rest. It never delays a line and starts no goroutines.
package loglimit

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
)

// Interval is the recommended minimum time between two lines of the same kind.
const Interval = 10 * time.Second

// These constants limit how many kinds of log lines, and keys of each kind, a Limiter tracks. Both can be derived from a peer's input.
const (
	maxKinds = 256
	maxKeys  = 50 // of each kind, so that one kind cannot silence the others
)

// Limiter decides which lines may be logged: one for each kind and key per interval. It is safe for concurrent use, and the zero value uses
// the constant Interval.
type Limiter struct {
	Interval time.Duration

	mu    sync.Mutex
	kinds map[string]map[string]keyState
}

type keyState struct {
	next       time.Time
	suppressed int
}

// Allow returns true at most once per interval for each kind and key, and for at most maxKeys keys of one kind at a time. A key tells lines
// of one kind apart, such as the address of a peer. A new kind beyond maxKinds resets the Limiter.
func (l *Limiter) Allow(kind, key string) bool {
	_, ok := l.allow(kind, key)
	return ok
}

// Reset clears all intervals and counts of suppressed lines, so that the next line of every kind passes.
func (l *Limiter) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.kinds = nil
}

func (l *Limiter) allow(kind, key string) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.kinds[kind] == nil {
		if l.kinds == nil || len(l.kinds) >= maxKinds {
			l.kinds = map[string]map[string]keyState{}
		}
		l.kinds[kind] = map[string]keyState{}
	}

	keys := l.kinds[kind]
	now := time.Now()
	state := keys[key]
	if now.Before(state.next) {
		keys[key] = keyState{state.next, state.suppressed + 1}
		return 0, false
	}

	maps.DeleteFunc(keys, func(_ string, s keyState) bool { return !now.Before(s.next) })
	if len(keys) >= maxKeys {
		return 0, false
	}
	keys[key] = keyState{next: now.Add(cmp.Or(l.Interval, Interval))}
	return state.suppressed, true
}

// Logger writes to a slog.Logger at most one line of each kind per interval, and counts the others. It is safe for concurrent use.
type Logger struct {
	log   *slog.Logger
	limit Limiter
}

// New returns a Logger that writes to log, at most once per interval for each kind of line.
func New(log *slog.Logger, interval time.Duration) *Logger {
	return &Logger{log: log, limit: Limiter{Interval: interval}}
}

// Warn logs a warning, at most once per interval for each msg.
func (l *Logger) Warn(msg string, args ...any) { l.Log(slog.LevelWarn, msg, msg, args...) }

// Error logs an error, at most once per interval for each msg.
func (l *Logger) Error(msg string, args ...any) { l.Log(slog.LevelError, msg, msg, args...) }

// Log writes a line, unless a line of the same kind was written within the interval. If lines of that kind were skipped, the
// next line reports their number in the attribute "suppressed".
func (l *Logger) Log(level slog.Level, kind, msg string, args ...any) {
	suppressed, ok := l.limit.allow(kind, "")
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(slices.Clip(args), "suppressed", suppressed)
	}
	l.log.Log(context.Background(), level, msg, args...)
}
