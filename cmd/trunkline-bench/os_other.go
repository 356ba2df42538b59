//go:build !linux

package main

import "time"

// ticker falls back to time.Ticker on systems without timerfd.
type ticker struct{ t *time.Ticker }

func newTicker(every time.Duration) (*ticker, error) { return &ticker{time.NewTicker(every)}, nil }

func (t *ticker) wait() error {
	<-t.t.C
	return nil
}

func (t *ticker) close() { t.t.Stop() }

func lowerPriority() error { return nil }
