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

// This file tells the agent's node about the rooms' processes. Reports contain only numbers, unless ProcessConfig.ReportOutput is set.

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

// processReports sends the reports about all rooms' processes to the node, and queues them while the agent has no tunnel. Its zero value
// is ready, and is safe for concurrent use.
type processReports struct {
	mu     sync.Mutex      // guards the fields below; it is taken after the lock of a processReport
	send   agenthooks.Send // nil without a tunnel
	unsent []unsentReport  // oldest first; empty while there is a tunnel
}

// setTunnel implements agenthooks.Hooks.SetTunnel. It sends the queued reports on a new tunnel. With nil, later reports are queued.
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

// write sends one report, and after the end of a process also its output. The caller holds r.mu, and r.send is not nil.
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
	// The room, its epoch and the destination and options of its reports are constant.
	all        *processReports
	room       wire.RoomID
	epoch      wire.Epoch
	withOutput bool // ProcessConfig.ReportOutput

	mu       sync.Mutex    // guards the fields below, and orders the reports
	current  *processState // nil between two processes
	restarts uint64        // the processes that have ended
}

// started reports a new process.
func (r *processReport) started(pid int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begin()
	r.current.PID = uint64(pid)
	r.all.publish(wire.NewsStatus, *r.current)
}

// begin creates the state of a new process, unless there is a current one. The caller holds r.mu.
func (r *processReport) begin() {
	if r.current == nil {
		r.current = &processState{room: r.room, epoch: r.epoch, id: rand.Uint64(), startedAt: time.Now()}
		r.current.Restarts = r.restarts
	}
}

// ready reports that the process is ready. Call it after started.
func (r *processReport) ready() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.WasReady = true
	r.all.publish(wire.NewsReady, *r.current)
}

// measured reports the process's memory, between started and ended. A process that is gone measures 0, and keeps its last figure.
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

// ended reports the end of a process, which need not have started. err is its failure, and stop is the reason for which its match has
// ended. Either may be nil.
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

// reportedLines cuts each line to the size of a frame, and removes its colours.
func reportedLines(output string) (lines []string) {
	for line := range strings.Lines(colours.ReplaceAllString(output, "")) {
		line = strings.TrimSuffix(line, "\n")
		lines = append(lines, line[:min(len(line), wire.MaxUser)])
	}
	return lines
}
