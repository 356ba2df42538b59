// Package cpus knows how much processor time the process may use, and divides Go's processors (Ps) among a node's work.
//
// Go has no priorities, but the kernel favours threads that mostly sleep. With more Ps than the bulk of the work can fill, Raft and the
// leases never wait in Go's run queue. The package starts no goroutines.
package cpus

import (
	"runtime"
	"sync/atomic"
)

// reservedFor is the value that GOMAXPROCS had before Reserve raised it. It is 0 until Reserve is called.
var reservedFor atomic.Int64

// Reserve raises GOMAXPROCS to Cores plus Slots plus one. Only its first call has an effect. It affects the whole process, so only a
// program with one node should call it. Go then no longer adapts that number when a container is resized.
func Reserve() {
	if reservedFor.CompareAndSwap(0, int64(runtime.GOMAXPROCS(0))) {
		runtime.GOMAXPROCS(Cores() + Slots() + 1)
	}
}

// AreReserved reports whether Reserve has raised GOMAXPROCS. If so, an event loop may keep its Go processor while it waits.
func AreReserved() bool { return reservedFor.Load() != 0 }

// Cores returns the number of threads that may work at once. Go derives it from the machine, the CPU quota and the variable GOMAXPROCS.
func Cores() int {
	if cores := reservedFor.Load(); cores != 0 {
		return int(cores)
	}
	return runtime.GOMAXPROCS(0)
}

// Slots returns the number of cores that the intake of new clients may use: half of all cores, but at least one.
func Slots() int { return max(Cores()/2, 1) }

// Quota returns the CPU quota of the process's cgroup, in cores. It returns 0 without a quota, or if the quota covers all of the CPUs.
func Quota() float64 {
	if quota := readQuota("/"); quota < float64(runtime.NumCPU()) {
		return quota
	}
	return 0
}
