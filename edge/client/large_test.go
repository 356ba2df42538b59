package client

import (
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// maxBackendMessage is the size of the largest message that a backend can send.
const maxBackendMessage = 16<<20 - 2<<10

// Rule 8.5: A client that reads steadily gets every message, however large. The node disconnects clients by how long their
// bytes wait, not by how many.
//
// A client that keeps reading receives a message of the maximum size, even with a small TCP receive window.
func TestSteadyClientGetsTheLargestMessage(t *testing.T) {
	w := newFixture(t)
	c, s := w.joinD()
	_ = c.Conn.(*net.TCPConn).SetReadBuffer(64 << 10)
	want := bytes.Repeat([]byte("0123456789abcdef"), maxBackendMessage/16)
	s.Out.Deliver(want, false)
	s.Out.Flush()
	s.Out.Deliver([]byte("next"), false)
	s.Out.Flush()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if first, got := c.readFrame(); first != 0x82 || got != string(want) {
		t.Fatalf("got %d bytes in a frame %#x", len(got), first)
	}
	c.expect(0x82, "next")
}

// Rule 8.2: Messages sent before a close arrive before it, as long as the client keeps reading.
//
// A slow client gets all messages that were queued before the close, and then the close code.
func TestCloseWaitsForASlowClient(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.Linger = 100 * time.Millisecond })
	c, s := w.joinD()
	_ = c.Conn.(*net.TCPConn).SetReadBuffer(64 << 10)
	const n = 32
	chunk := bytes.Repeat([]byte("x"), 16<<10)
	for range n {
		s.Out.Deliver(chunk, false)
	}
	s.Out.Close(wire.CodeRoomNotFound, "")
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	for range n {
		time.Sleep(20 * time.Millisecond) // simulates a slow client
		_, _ = c.Write(appendMasked(nil, 0x82, []byte("input")))
		c.expect(0x82, string(chunk))
	}
	c.expectClose(wire.CodeRoomNotFound)
}

// The server must not ping a client that is receiving a large message, because the ping would be queued behind the message.
func TestClientIsNotPingedBehindALargeMessage(t *testing.T) {
	w := newFixture(t, withManualSweep)
	c, s := w.joinD(origin)
	s.Out.Deliver(make([]byte, maxBackendMessage), false)
	s.Out.Flush()
	for range 6 {
		w.sweepAll(time.Now())
	}
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if _, got := c.readFrame(); len(got) != maxBackendMessage {
		t.Fatalf("got %d bytes", len(got))
	}
	s.Out.Deliver([]byte("next"), false)
	s.Out.Flush()
	c.expect(0x82, "next")
}

// The sweep disconnects a client that is more than MaxDelay behind, even if the backend sends no further messages.
//
// Proves rule 15.2.
func TestSlowClientOfAQuietRoomIsDisconnected(t *testing.T) {
	w := newFixture(t, withManualSweep, func(c *Config, _ *Deps, _ *fakeRouter) { c.MaxDelay = time.Millisecond })
	c, s := w.joinD(origin)
	_ = c.Conn.(*net.TCPConn).SetReadBuffer(64 << 10)
	for range 200 {
		s.Out.Deliver(make([]byte, 60<<10), false)
	}
	s.Out.Flush()
	testenv.WaitFor(t, "the slow client is disconnected", func() bool {
		w.sweepAll(time.Now())
		return w.Metric("client_closed_total", "reason", "slow") > 0
	})
}

// Config.MaxDelay still disconnects a slow client after the backend has closed the session.
func TestClosedClientIsCutWhenItIsSlow(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.MaxDelay, c.Linger = time.Millisecond, 100*time.Millisecond })
	c, s := w.joinD()
	_ = c.Conn.(*net.TCPConn).SetReadBuffer(64 << 10)
	for range 200 {
		s.Out.Deliver(make([]byte, 60<<10), false)
	}
	s.Out.Close(wire.CodeRoomNotFound, "")
	_, _ = c.Write(appendMasked(nil, 0x82, []byte("input"))) // wakes the server's reader
	testenv.WaitFor(t, "the slow client is disconnected", func() bool { return w.Metric("client_closed_total", "reason", "slow") > 0 })
}
