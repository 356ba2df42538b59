// Package loglimit keeps repeated log lines from flooding the log. It writes one line of each kind per interval and counts the rest.
// It never delays a line and starts no goroutines.
package loglimit

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Interval is the recommended minimum time between two lines of the same kind.
const Interval = 10 * time.Second

// maxKinds limits the number of tracked kinds, because a kind can be derived from a peer's input.
const maxKinds = 256

// Logger is a rate-limited logger. It is safe for concurrent use.
type Logger struct {
	log      *slog.Logger
	interval time.Duration

	mu    sync.Mutex
	kinds map[string]kindState
}

type kindState struct {
	next       time.Time
	suppressed int
}

// New returns a Logger that writes to log, at most once per interval for each kind of line.
func New(log *slog.Logger, interval time.Duration) *Logger {
	return &Logger{log: log, interval: interval, kinds: make(map[string]kindState)}
}

// Warn logs a warning, at most once per interval for each msg.
func (l *Logger) Warn(msg string, args ...any) { l.Log(slog.LevelWarn, msg, msg, args...) }

// Error logs an error, at most once per interval for each msg.
func (l *Logger) Error(msg string, args ...any) { l.Log(slog.LevelError, msg, msg, args...) }

// Log writes a line, unless a line of the same kind was written within the interval. If lines of that kind were skipped, the
// next line reports their number in the attribute "suppressed".
func (l *Logger) Log(level slog.Level, kind, msg string, args ...any) {
	suppressed, ok := l.allow(kind)
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(slices.Clip(args), "suppressed", suppressed)
	}
	l.log.Log(context.Background(), level, msg, args...)
}

func (l *Logger) allow(kind string) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h, now := l.kinds[kind], time.Now()
	if now.Before(h.next) {
		h.suppressed++
		l.kinds[kind] = h
		return 0, false
	}
	if len(l.kinds) >= maxKinds {
		clear(l.kinds)
	}
	l.kinds[kind] = kindState{next: now.Add(l.interval)}
	return h.suppressed, true
}
