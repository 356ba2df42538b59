package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	// headerSize is the size in bytes of a message's header: a sequence number followed by a timestamp.
	headerSize = 16
	// deliveryTimeout is how long a measurement waits for outstanding reliable messages before it fails.
	deliveryTimeout = 30 * time.Second
)

var (
	errCorrupt = errors.New("received a corrupted message")
	errOrder   = errors.New("received a message out of order")
)

// workload generates the traffic of one measurement, counts the deliveries and records their latencies. It owns the client connections
// and their goroutines.
type workload struct {
	loadFlags
	conns    []*conn
	template []byte // a message with an unset header
	start    time.Time

	ctx        context.Context // canceled when any of the goroutines fails
	cancel     context.CancelCauseFunc
	goroutines sync.WaitGroup

	expected  atomic.Int64 // number of deliveries expected for the messages sent so far
	received  atomic.Int64
	latencies *latencyHistogram
	recording atomic.Bool // set once the warmup has ended
	draining  atomic.Bool // set when the senders must stop

	// Latencies are recorded only for messages sent before recordBefore, counted from start. It must not change once recording is set.
	recordBefore time.Duration
}

func newWorkload(ctx context.Context, flags loadFlags, conns []*conn) *workload {
	l := &workload{
		loadFlags: flags,
		conns:     conns,
		template:  newTemplate(flags.Size),
		start:     time.Now(),
		latencies: newLatencyHistogram(),

		recordBefore: math.MaxInt64,
	}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	return l
}

func newTemplate(size int) []byte { return bytes.Repeat([]byte("trunkline"), size)[:size] }

// spawn runs f in a goroutine. An error from f cancels the workload's context, which fails the measurement.
func (l *workload) spawn(f func() error) {
	l.goroutines.Go(func() {
		if err := f(); err != nil {
			l.cancel(err)
		}
	})
}

// repeat calls f in a goroutine until the workload drains, and counts each call as a delivery.
func (l *workload) repeat(f func() error) {
	l.spawn(func() error {
		for !l.draining.Load() {
			l.expected.Add(1)
			if err := f(); err != nil {
				return err
			}
			l.received.Add(1)
		}
		return nil
	})
}

func (l *workload) close() {
	l.cancel(nil)
	closeAll(l.conns)
	l.goroutines.Wait()
}

func (l *workload) elapsed() time.Duration { return time.Since(l.start) }

func setHeader(message []byte, seq uint64, sent time.Duration) []byte {
	binary.BigEndian.PutUint64(message, seq)
	binary.BigEndian.PutUint64(message[8:], uint64(sent))
	return message
}

// receiver verifies and counts the messages of one connection.
type receiver struct {
	workload *workload
	index    int    // index into workload.conns
	lastSeq  uint64 // highest sequence number received
	probed   bool   // whether a probe (sequence number 0) has arrived
	batch    []time.Duration
}

// receive reads from the connection once, verifies and counts the messages, and after the warmup records their latencies. timedOut is
// true if no datagram arrived within lossTimeout.
func (r *receiver) receive() (timedOut bool, err error) {
	l := r.workload
	c := l.conns[r.index]
	r.batch = r.batch[:0]
	err = c.receive(r.verify)
	if l.recording.Load() {
		n, _ := slices.BinarySearch(r.batch, l.recordBefore)
		l.latencies.record(r.index, l.elapsed(), r.batch[:n]...)
	}
	l.received.Add(int64(len(r.batch)))

	if c.unreliable && errors.Is(err, os.ErrDeadlineExceeded) {
		return true, l.ctx.Err()
	}
	if err != nil {
		return false, fmt.Errorf("receive on connection %d: %w", r.index+1, err)
	}
	return false, nil
}

func (r *receiver) verify(message []byte) error {
	if len(message) < headerSize || !bytes.Equal(message[headerSize:], r.workload.template[headerSize:]) {
		return errCorrupt
	}
	switch seq := binary.BigEndian.Uint64(message); {
	case seq == 0:
		r.probed = true
	case seq != r.lastSeq+1 && !r.workload.conns[r.index].unreliable:
		return fmt.Errorf("%w: got sequence number %d, want %d", errOrder, seq, r.lastSeq+1)
	case seq > r.lastSeq:
		r.lastSeq = seq
		r.batch = append(r.batch, time.Duration(binary.BigEndian.Uint64(message[8:])))
	}
	return nil
}

// measure waits for the warmup, measures the running traffic, and then stops the senders and waits for the messages in flight. It returns
// the rate of deliveries, their latencies, the number of lost datagrams, and the server's CPU and memory use.
func (l *workload) measure(s *server) (sample, error) {
	if !chans.Sleep(l.ctx, l.Warmup) {
		return sample{}, context.Cause(l.ctx)
	}

	l.recording.Store(true)
	result, err := s.measureRate(l.ctx, func() (int64, error) {
		before := l.received.Load()
		if err := l.waitAndProfile(s); err != nil {
			return 0, err
		}
		// If no message has arrived yet, as can happen on a busy machine, measure for up to deliveryTimeout longer, and then fail.
		err := retry(l.ctx, deliveryTimeout, func() error {
			if l.received.Load() == before {
				return errors.New("clients received no messages during the measurement")
			}
			return nil
		})
		return l.received.Load() - before, err
	})
	if err != nil {
		return sample{}, err
	}

	lost, err := l.drain()
	result.Lost = float64(lost)
	result.P50Micros, result.P99Micros = l.latencies.percentiles()
	return result, err
}

// waitAndProfile blocks for l.Duration, or until the workload fails. With --profile, it records the server's CPU profiles meanwhile.
func (l *workload) waitAndProfile(s *server) error {
	end := l.elapsed() + l.Duration
	if l.Profile != "" {
		if err := s.writeProfiles(l.ctx, l.Profile, l.Duration); err != nil {
			return err
		}
	}
	chans.Sleep(l.ctx, end-l.elapsed())
	return context.Cause(l.ctx)
}

// drain stops the senders and waits for the messages in flight. For datagrams, it waits up to lossTimeout and returns the number that are
// lost. For reliable messages, it fails if any is still missing after deliveryTimeout.
func (l *workload) drain() (lost int64, err error) {
	l.draining.Store(true)
	check := func() error {
		if lost = max(l.expected.Load()-l.received.Load(), 0); lost > 0 {
			return fmt.Errorf("wait for messages in flight: %d of %d did not arrive", lost, l.expected.Load())
		}
		return nil
	}
	if len(l.conns) > 0 && l.conns[0].unreliable {
		_ = retry(l.ctx, lossTimeout, check)
		return lost, context.Cause(l.ctx)
	}
	return 0, retry(l.ctx, deliveryTimeout, check)
}

// measureRate calls work, which returns the number of operations that it performed. The resulting sample contains the operations per
// second, the server's CPU time and context switches per operation, and its memory at the end.
func (s *server) measureRate(ctx context.Context, work func() (int64, error)) (sample, error) {
	before, err := s.readUsage(ctx)
	if err != nil {
		return sample{}, err
	}

	start := time.Now()
	n, err := work()
	if err != nil {
		return sample{}, err
	}
	elapsed := time.Since(start)

	after, err := s.readUsage(ctx)
	return sample{
		PerSecond: float64(n) / elapsed.Seconds(),
		CPUMicros: (after.cpuSeconds - before.cpuSeconds) * 1e6 / float64(n),
		Switches:  (after.switches - before.switches) / float64(n),
		MemoryMiB: after.memoryBytes / (1 << 20),
	}, err
}

// latencyHistogram counts latencies in eight histograms with a lock each, over which the connections are spread to reduce contention.
type latencyHistogram [8]struct {
	mu        sync.Mutex
	histogram *hdrhistogram.Histogram
	_         [64]byte // avoids false sharing
}

const maxLatency = 2 * time.Minute

func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(1, int64(maxLatency), 3) }

func newLatencyHistogram() *latencyHistogram {
	var l latencyHistogram
	for i := range l {
		l[i].histogram = newHistogram()
	}
	return &l
}

// record adds one latency for each send time in starts: the time from then to now, capped at maxLatency. connIndex selects the shard.
func (l *latencyHistogram) record(connIndex int, now time.Duration, starts ...time.Duration) {
	shard := &l[connIndex%len(l)]
	shard.mu.Lock()
	defer shard.mu.Unlock()
	for _, start := range starts {
		shard.histogram.RecordValue(int64(min(now-start, maxLatency)))
	}
}

func (l *latencyHistogram) percentiles() (p50Micros, p99Micros float64) {
	all := newHistogram()
	for i := range l {
		l[i].mu.Lock()
		all.Merge(l[i].histogram)
		l[i].mu.Unlock()
	}
	return float64(all.ValueAtQuantile(50)) / 1e3, float64(all.ValueAtQuantile(99)) / 1e3
}
