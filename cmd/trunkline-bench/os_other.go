//go:build !linux

package main

import (
	"errors"
	"time"
)

// withTicker calls f with a function that blocks until the next tick. It uses Go's timers, because this system has no timerfd.
func withTicker(every time.Duration, f func(waitForTick func() error) error) error {
	ticks := time.Tick(every)
	return f(func() error {
		<-ticks
		return nil
	})
}

func lowerPriority() error { return nil }

func cpuTime(int) time.Duration { return 0 }

func mapFile(string) ([]byte, error) { return nil, errors.ErrUnsupported }

func allowedCPUs() []string { return nil }
