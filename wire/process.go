package wire

import (
	"encoding/binary"
	"math"
	"slices"
)

// ProcessNews is the code of a TraceProcess frame. It says what an agent reports about a room's process, such as its start or its end.
type ProcessNews uint16

// The codes of TraceProcess frames. A receiver ignores any other.
const (
	NewsStatus ProcessNews = 1 + iota // user is a Process, and no event has happened that the node counts
	NewsReady                         // user is a Process that has just become ready
	NewsEnded                         // user is a Process that has just ended
	NewsOutput                        // user is one of the last lines of a process that has failed. The lines follow its NewsEnded
	NewsFull                          // the agent has refused a caller of the room, because it runs as many rooms as it may
)

// MaxOutputLines is the number of NewsOutput frames that a node keeps for one process.
const MaxOutputLines = 24

// ProcessEnd tells how a room's process has ended.
type ProcessEnd uint16

// The ends of a process. The zero value means that it still runs. Later versions may add others.
const (
	ProcessFinished     ProcessEnd = 1 + iota // it was ready, and has exited with status 0
	ProcessIdle                               // the agent has stopped it, because nobody used the room
	ProcessStopped                            // the agent has stopped it, because the room has left or the agent is stopping
	ProcessNoLease                            // the agent has stopped it after losing contact with the cluster
	ProcessExited                             // it has failed with Process.ExitStatus or Process.Signal
	ProcessNotRun                             // the agent could not run the command
	ProcessStartTimeout                       // the agent has killed it, because it was not ready in time
	ProcessHung                               // the agent has killed it, because it no longer answered
	ProcessOutOfMemory                        // it has exceeded its memory limit, or the kernel has killed it for lack of memory
)

// IsFailure reports whether the end is a crash or a failed start. An unknown end does not count as a failure.
func (e ProcessEnd) IsFailure() bool { return e >= ProcessExited && e <= ProcessOutOfMemory }

// Signal is the number that a signal has on Linux, whatever system the agent runs on.
type Signal uint8

// signalNames has the names of the signals, starting with signal 1.
var signalNames = []string{
	"SIGHUP", "SIGINT", "SIGQUIT", "SIGILL", "SIGTRAP", "SIGABRT", "SIGBUS", "SIGFPE", "SIGKILL", "SIGUSR1", "SIGSEGV", "SIGUSR2", "SIGPIPE",
	"SIGALRM", "SIGTERM", "SIGSTKFLT", "SIGCHLD", "SIGCONT", "SIGSTOP", "SIGTSTP", "SIGTTIN", "SIGTTOU", "SIGURG", "SIGXCPU", "SIGXFSZ",
	"SIGVTALRM", "SIGPROF", "SIGWINCH", "SIGIO", "SIGPWR", "SIGSYS",
}

// SignalNamed returns the signal with a name such as "SIGKILL", and 0 for "". It returns math.MaxUint8 for an unknown name.
func SignalNamed(name string) Signal {
	i := slices.Index(signalNames, name)
	if i < 0 && name != "" {
		return math.MaxUint8
	}
	return Signal(i + 1)
}

// String returns the signal's name, such as "SIGKILL". It returns "" for 0, and "unknown" for any other number without a name.
func (s Signal) String() string {
	switch {
	case s == 0:
		return ""
	case int(s) > len(signalNames):
		return "unknown"
	}
	return signalNames[s-1]
}

// Process describes one process of a room: its PID, times, memory and restarts, whether it was ready, and how it has ended. It travels in
// the User field of a TraceProcess frame, with each of its own fields in order as a u64. Later versions may append fields.
type Process struct {
	PID         uint64 // 0 if it is not known
	AgeMicros   uint64 // since its start
	RanMicros   uint64 // between its start and its end; 0 while it runs
	MemoryBytes uint64 // with its descendants, when last measured; 0 if it never was
	Restarts    uint64 // the number of consecutive failures before the agent started this process
	WasReady    bool
	End         ProcessEnd
	ExitStatus  uint32
	Signal      Signal // the signal that has ended it, or 0
}

const processSize = 9 * 8

// Append appends the description of a room's process to dst, with each field in order as a u64.
func (p *Process) Append(dst []byte) []byte {
	var wasReady uint64
	if p.WasReady {
		wasReady = 1
	}
	for _, field := range []uint64{
		p.PID, p.AgeMicros, p.RanMicros, p.MemoryBytes, p.Restarts, wasReady, uint64(p.End), uint64(p.ExitStatus), uint64(p.Signal),
	} {
		dst = binary.BigEndian.AppendUint64(dst, field)
	}
	return dst
}

// Decode parses the description of a room's process, and ignores bytes after the known fields. It returns ErrField if b is too short.
func (p *Process) Decode(b []byte) error {
	if len(b) < processSize {
		return ErrField
	}
	field := func(i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
	*p = Process{
		PID: field(0), AgeMicros: field(1), RanMicros: field(2), MemoryBytes: field(3), Restarts: field(4), WasReady: field(5) != 0,
		End:        ProcessEnd(min(field(6), math.MaxUint16)),
		ExitStatus: uint32(min(field(7), math.MaxUint32)),
		Signal:     Signal(min(field(8), math.MaxUint8)),
	}
	return nil
}
