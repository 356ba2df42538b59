package main

import (
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// withTicker calls f once, with a function that blocks until the next tick of a periodic timer. Missed ticks are coalesced. The ticks come
// from timerfd: in an idle process, Go's timers fire up to a millisecond late, which exceeds the latencies being measured.
func withTicker(every time.Duration, f func(waitForTick func() error) error) error {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("timerfd_create", err)
	}
	file := os.NewFile(uintptr(fd), "pacer")
	defer file.Close()

	t := unix.NsecToTimespec(every.Nanoseconds())
	if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Interval: t, Value: t}, nil); err != nil {
		return os.NewSyscallError("timerfd_settime", err)
	}

	var ticks [8]byte
	return f(func() error {
		_, err := file.Read(ticks[:])
		return err
	})
}

// lowerPriority gives this process's whole group the lowest CPU priority. It addresses the group, because on Linux PRIO_PROCESS affects
// only one thread.
func lowerPriority() error {
	return os.NewSyscallError("setpriority", unix.Setpriority(unix.PRIO_PGRP, 0, 19))
}

// cpuTime returns the CPU time of all threads of a process, or 0 if it has exited. The ID 0 means this process. It reads the process's CPU
// clock, because the times in /proc count in steps of 10 ms, which is too coarse for a second of light load.
func cpuTime(pid int) time.Duration {
	const schedulerClock = 2 // the clock ID is built as in clock_getcpuclockid(3)
	var t unix.Timespec
	if unix.ClockGettime(int32(^pid<<3|schedulerClock), &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// mapFile maps a whole file into writable memory that other processes share, and returns that memory. It stays until this process ends.
func mapFile(path string) ([]byte, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	b, err := unix.Mmap(int(file.Fd()), 0, int(info.Size()), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	return b, os.NewSyscallError("mmap", err)
}

// allowedCPUs returns the numbers of the CPUs on which this process may run.
func allowedCPUs() (cpus []string) {
	var set unix.CPUSet
	_ = unix.SchedGetaffinity(0, &set) // a failure leaves the set empty
	for cpu := 0; len(cpus) < set.Count(); cpu++ {
		if set.IsSet(cpu) {
			cpus = append(cpus, strconv.Itoa(cpu))
		}
	}
	return cpus
}
