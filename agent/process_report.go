package agent

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/agent/internal/supervisor"
	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/agenthooks"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file tells the agent's node about the start, readiness, memory and end of the rooms' processes, and about rooms that a full agent
// has refused. Reports contain only numbers, unless ProcessConfig.ReportOutput is set.

const (
	// The time between two reports of a process's memory doubles from firstReportDelay to reportInterval.
	firstReportDelay = 250 * time.Millisecond
	reportInterval   = 5 * time.Second
	// maxUnsentReports limits the reports that wait for a tunnel. The oldest are dropped.
	maxUnsentReports = 1000
)

// processFailure is an error together with the wire.ProcessEnd that is reported to the node.
type processFailure struct {
	error
	end wire.ProcessEnd
}

func (f processFailure) Unwrap() error { return f.error }

// endedBy wraps the error of a failed process together with the cause of its end that is reported to the node.
func endedBy(end wire.ProcessEnd, err error) error { return processFailure{err, end} }

// processState is a snapshot of a room's process, from which the agent builds a report to its node.
type processState struct {
	wire.Process // without its age
	room         wire.RoomID
	epoch        wire.Epoch
	id           uint64
	startedAt    time.Time
	output       []string // the last lines of a failure, if they may leave the agent
}

type unsentReport struct {
	news  wire.ProcessNews
	state processState
}

// processReports sends the reports about all rooms' processes to the node. While the agent has no tunnel, it drops status reports, and
// queues the latest maxUnsentReports of the others. Its zero value is ready, and is safe for concurrent use.
type processReports struct {
	mu     sync.Mutex      // guards the fields below; it is taken after the lock of a processReport
	send   agenthooks.Send // nil without a tunnel
	unsent []unsentReport  // oldest first; empty while there is a tunnel
}

// setTunnel implements agenthooks.Hooks.SetTunnel. It makes send the destination of all reports, and first sends the queued ones. With
// nil, later reports are queued.
func (r *processReports) setTunnel(send agenthooks.Send) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.send = send
	if send == nil {
		return
	}

	for _, report := range r.unsent {
		r.write(report.news, report.state)
	}
	r.unsent = nil
}

func (r *processReports) publish(news wire.ProcessNews, s processState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.send != nil:
		r.write(news, s)
	case news != wire.NewsStatus: // a status is not queued, because the next status replaces it
		r.unsent = append(r.unsent[max(len(r.unsent)+1-maxUnsentReports, 0):], unsentReport{news, s})
	}
}

// write sends the node one report with the process's state and age, and after the end of a process also one frame for each line of its
// output. The caller holds r.mu, and r.send is not nil.
func (r *processReports) write(news wire.ProcessNews, s processState) {
	frame := agenthooks.Report{News: news, Room: s.room, Epoch: s.epoch, Process: s.id}
	if news != wire.NewsFull {
		s.AgeMicros = uint64(time.Since(s.startedAt).Microseconds())
		frame.Body = string(s.Append(nil))
	}
	r.send(frame)

	if news != wire.NewsEnded {
		return
	}
	for _, line := range s.output {
		frame.News, frame.Body = wire.NewsOutput, line
		r.send(frame)
	}
}

// refusedAsFull tells the node that a room has got no process, because the agent is full.
func (r *processReports) refusedAsFull(room *sdk.Room) {
	r.publish(wire.NewsFull, processState{room: room.ID(), epoch: room.Epoch()})
}

// processReport tells the node of the start, readiness, memory and end of each process of one room. It is safe for concurrent use.
type processReport struct {
	// These fields are constant: the destination of the reports, the room and its epoch, and whether output is reported.
	all        *processReports
	room       wire.RoomID
	epoch      wire.Epoch
	withOutput bool // ProcessConfig.ReportOutput

	mu       sync.Mutex    // guards the fields below, and orders the reports
	current  *processState // nil between two processes
	restarts uint64        // the processes that have ended
}

// started creates the state of the room's new process, and reports it to the node with its PID.
func (r *processReport) started(pid int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begin()
	r.current.PID = uint64(pid)
	r.all.publish(wire.NewsStatus, *r.current)
}

// begin creates the state of a new process, with a random ID, the start time and the number of restarts, unless there is a current one.
// The caller holds r.mu.
func (r *processReport) begin() {
	if r.current == nil {
		r.current = &processState{room: r.room, epoch: r.epoch, id: rand.Uint64(), startedAt: time.Now()}
		r.current.Restarts = r.restarts
	}
}

// ready marks the room's current process as ready, and reports that to the node. Call it after started.
func (r *processReport) ready() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.WasReady = true
	r.all.publish(wire.NewsReady, *r.current)
}

// measured stores the process's memory and reports it to the node. If bytes is 0, as for a process that is gone, it reports the previous
// figure again. Call it between started and ended.
func (r *processReport) measured(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.MemoryBytes = cmp.Or(uint64(bytes), r.current.MemoryBytes)
	r.all.publish(wire.NewsStatus, *r.current)
}

// repeat sends the node a report with the process's current memory at growing intervals, until ctx ends. That also informs a new node
// to which the agent has connected.
func (r *processReport) repeat(ctx context.Context, memory func() int64) {
	for wait := firstReportDelay; chans.Sleep(ctx, wait); wait = backoff.Next(wait, firstReportDelay, reportInterval) {
		r.measured(memory())
	}
}

// ended reports the end of a process to the node, with its cause, running time, exit status and, if allowed, a failure's output. It then
// counts a restart for the next process. The process need not have started. err is its failure, and stop is the reason for which its
// match has ended. Either may be nil.
func (r *processReport) ended(err, stop error, output string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.begin()
	s := *r.current
	s.RanMicros = uint64(time.Since(s.startedAt).Microseconds())
	s.End = endOf(err, stop)
	if exit, ok := errors.AsType[supervisor.Exit](err); ok {
		s.ExitStatus = uint32(exit.Status)
		s.Signal = wire.SignalNamed(exit.Signal)
		s.MemoryBytes = cmp.Or(uint64(exit.Memory), s.MemoryBytes)
	}
	if r.withOutput && s.End.IsFailure() {
		s.output = reportedLines(output)
	}

	r.current = nil
	r.restarts++
	r.all.publish(wire.NewsEnded, s)
}

func endOf(err, stop error) wire.ProcessEnd {
	failure, isMarked := errors.AsType[processFailure](err)
	exit, hasExited := errors.AsType[supervisor.Exit](err)
	switch {
	case errors.Is(stop, errRoomIdle):
		return wire.ProcessIdle
	case errors.Is(stop, errNoLease):
		return wire.ProcessNoLease
	case stop != nil:
		return wire.ProcessStopped
	case err == nil:
		return wire.ProcessFinished
	case isMarked:
		return failure.end
	case exit.IsOutOfMemory():
		return wire.ProcessOutOfMemory
	case hasExited:
		return wire.ProcessExited
	}
	return wire.ProcessNotRun
}

// reportedLines splits a process's output into lines for a report. It removes the colour codes, and cuts each line to the size of a frame.
func reportedLines(output string) (lines []string) {
	for line := range strings.Lines(colours.ReplaceAllString(output, "")) {
		line = strings.TrimSuffix(line, "\n")
		lines = append(lines, line[:min(len(line), wire.MaxUser)])
	}
	return lines
}
