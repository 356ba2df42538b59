package client

import (
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

type fakeRecorder struct {
	mu           sync.Mutex
	joins        []Join
	measurements []Measurement
	disconnects  []Disconnect
}

func record[T any](r *fakeRecorder, list *[]T, item T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*list = append(*list, item)
}

func (r *fakeRecorder) Joined(j Join)             { record(r, &r.joins, j) }
func (r *fakeRecorder) Measured(m Measurement)    { record(r, &r.measurements, m) }
func (r *fakeRecorder) Disconnected(d Disconnect) { record(r, &r.disconnects, d) }

func (r *fakeRecorder) calls() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.joins) + len(r.measurements) + len(r.disconnects)
}

// Rule 31.6: Recording delays no message, and never waits for the disk.
//
// TestFramesDoNotAllocate also runs with a recorder.
func TestMessagesNeitherCallTheRecorderNorTakeItsLocks(t *testing.T) {
	const messages, size = 1000, 100
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.Ping, c.MeasureTraffic = time.Hour, true })
	recorder := &w.recorder
	c, session := w.joinD()
	testenv.WaitFor(t, "the join is recorded", func() bool { return recorder.calls() == 1 })

	measured, payload := &session.Out.(*client).measured, strings.Repeat("x", size)
	measured.mu.Lock()
	recorder.mu.Lock()
	for range messages {
		c.send(0x82, payload)
		session.Out.Deliver([]byte(session.NextMessage(t)), false)
		session.Out.Flush()
		c.expect(0x82, payload)
	}
	recorder.mu.Unlock()
	measured.mu.Unlock()
	if calls := recorder.calls(); calls != 1 {
		t.Errorf("the recorder has %d calls after the messages, want only the join", calls)
	}

	c.send(0x88, "\x03\xe8")
	testenv.WaitFor(t, "the end is recorded", func() bool { return recorder.calls() == 3 || runtime.GOOS != "linux" })
	_ = c.Close()
	for _, m := range recorder.measurements {
		if got := m.Traffic; got.BytesIn < messages*size || got.BytesIn > 2*messages*size || got.BytesOut < messages*size || got.PacketsOut < messages || got.RTT == 0 {
			t.Errorf("the kernel has counted %+v for %d messages of %d bytes", got, messages, size)
		}
	}
}

func TestMeasurementsReportLargeChangesOfTheRoundTrip(t *testing.T) {
	var recorder fakeRecorder
	conn := &adjustableRTTConn{}
	c := &client{srv: &Server{cfg: Config{MeasureTraffic: true}, deps: Deps{Recorder: &recorder}}, pc: pipe.NewConn(conn, pipe.Options{})}
	for _, step := range []struct {
		millis  int64
		changed bool
	}{{5, false}, {100, true}, {140, false}, {160, true}, {30, true}, {45, false}} {
		conn.rtt.Store(step.millis * int64(time.Millisecond))
		c.measure()
		if got := recorder.measurements[len(recorder.measurements)-1].RTTChanged; got != step.changed {
			t.Errorf("at %d ms, RTTChanged is %v", step.millis, got)
		}
	}
}
