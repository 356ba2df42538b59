package main

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// ticker is a precise periodic timer based on timerfd. In an idle process, Go's timers fire up to
// a millisecond late, which exceeds the latencies being measured.
type ticker struct {
	file *os.File
	buf  [8]byte
}

func newTicker(every time.Duration) (*ticker, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	t := unix.NsecToTimespec(every.Nanoseconds())
	if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Interval: t, Value: t}, nil); err != nil {
		unix.Close(fd)
		return nil, os.NewSyscallError("timerfd_settime", err)
	}
	return &ticker{file: os.NewFile(uintptr(fd), "pacer")}, nil
}

// wait blocks until the next tick. Missed ticks are coalesced.
func (t *ticker) wait() error {
	_, err := t.file.Read(t.buf[:])
	return err
}

func (t *ticker) close() { t.file.Close() }

// lowerPriority gives this process the lowest CPU priority. It sets the priority of the whole process group, because on
// Linux PRIO_PROCESS affects only one thread.
func lowerPriority() error {
	return os.NewSyscallError("setpriority", unix.Setpriority(unix.PRIO_PGRP, 0, 19))
}
