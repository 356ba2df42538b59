package main

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// newTestWorkload returns a workload with one connection to an in-memory echo server that takes a millisecond per message.
// The server replaces the 100th message with the result of alter, or drops the message if that result is nil.
func newTestWorkload(t *testing.T, size int, alter func([]byte) []byte) *workload {
	near, far := net.Pipe()
	l := newWorkload(t.Context(), loadFlags{Size: size, timingFlags: timingFlags{Duration: time.Second}}, []*conn{newConn(near, true)})
	t.Cleanup(l.close)
	l.spawn(func() error {
		for n := 1; ; n++ {
			//lint:ignore SA1019 The test controls the size of the frames.
			f, err := ws.ReadFrame(far)
			if err != nil {
				return err
			}
			time.Sleep(time.Millisecond)
			message := ws.UnmaskFrameInPlace(f).Payload
			if n == 100 {
				message = alter(message)
			}
			if message != nil {
				ws.WriteFrame(far, ws.NewBinaryFrame(message))
			}
		}
	})
	return l
}

func TestClosedLoopMeasuresRateAndLatency(t *testing.T) {
	for _, size := range []int{headerSize, 126, maxBuffer + 1} {
		synctest.Test(t, func(t *testing.T) {
			l := newTestWorkload(t, size, bytes.Clone)
			l.Duration = 50 * time.Millisecond
			l.startClosedLoop(1)
			s, err := l.measure(&server{})
			if err != nil || s.PerSecond < 950 || s.PerSecond > 1050 || formatMicros(s.P50Micros) != "1.00ms" {
				t.Errorf("size %d: got %v, %v; want 1000 per second and 1ms", size, s, err)
			}
		})
	}
}

func TestFaultyServerFailsTheMeasurement(t *testing.T) {
	for want, alter := range map[string]func([]byte) []byte{
		"corrupted":      bytes.ToUpper,
		"out of order":   func(message []byte) []byte { return setHeader(message, 99, 0) },
		"did not arrive": func([]byte) []byte { return nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newTestWorkload(t, 64, alter)
			l.startClosedLoop(1)
			if _, err := l.measure(&server{}); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got error %v, want %q", err, want)
			}
		})
	}
}

// timeoutConn fails a read after lossTimeout, as the datagram transports do.
type timeoutConn struct{ net.Conn }

func (c timeoutConn) Read(p []byte) (int, error) {
	c.SetReadDeadline(time.Now().Add(lossTimeout))
	return c.Conn.Read(p)
}

func TestClosedLoopContinuesAfterALostDatagram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestWorkload(t, 64, func([]byte) []byte { return nil })
		c := l.conns[0]
		c.nc, c.unreliable = timeoutConn{c.nc}, true
		l.startClosedLoop(1)
		if s, err := l.measure(&server{}); err != nil || s.Lost != 1 || s.PerSecond < 400 {
			t.Errorf("got %v, %v; want 1 lost datagram and about 500 per second", s, err)
		}
	})
}

func TestOpenLoopChargesAStallToAllDelayedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestWorkload(t, 64, func(message []byte) []byte {
			time.Sleep(500 * time.Millisecond)
			return message
		})
		l.startReceivers()
		l.spawn(func() error {
			return l.sendOnSchedule(2*time.Millisecond, func() error { chans.Sleep(l.ctx, time.Millisecond); return context.Cause(l.ctx) })
		})
		if s, err := l.measure(&server{}); err != nil || s.P50Micros < 100_000 {
			t.Errorf("got %v, %v; want a median above 100ms", s, err)
		}
	})
}
