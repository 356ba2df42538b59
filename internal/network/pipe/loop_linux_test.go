package pipe

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/loop"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func newGroup(t *testing.T) *loop.Group {
	g := loop.NewGroup(loop.Config{MaxLoops: 2})
	t.Cleanup(g.Close)
	return g
}

// loopPair is like readerPair, with a connection that has entered g's loops.
func loopPair(t *testing.T, g *loop.Group, secure bool) (c, peer net.Conn) {
	c, peer = readerPair(t, secure)
	if !Base(c).EnterLoop(g) {
		t.Fatal("the connection has not entered the loop")
	}
	return c, peer
}

func TestParkedReaderResumes(t *testing.T) {
	for name, tc := range map[string]struct {
		event func(c, peer net.Conn)
		input string
		want  error
	}{
		"input and end": {func(_, peer net.Conn) { _, _ = peer.Write([]byte("x")); _ = peer.Close() }, "x", io.ErrUnexpectedEOF},
		"end":           {func(_, peer net.Conn) { _ = peer.Close() }, "", io.EOF},
		"reset":         {func(_, peer net.Conn) { _ = peer.(*net.TCPConn).SetLinger(0); _ = peer.Close() }, "", syscall.ECONNRESET},
		"close":         {func(c, _ net.Conn) { _ = c.Close() }, "", net.ErrClosed},
		"deadline":      {func(c, _ net.Conn) { _ = c.SetDeadline(time.Now()) }, "", os.ErrDeadlineExceeded},
	} {
		for _, when := range []string{"before", "while", "after"} {
			t.Run(name+" "+when+" it parks", func(t *testing.T) {
				c, peer := loopPair(t, newGroup(t), false)
				rd, resumed := NewReader(c, memory.MinBuffer), make(chan struct{})
				if _, err := rd.TryFill(1); !errors.Is(err, ErrWouldBlock) {
					t.Fatalf("TryFill without input gives %v", err)
				}
				switch when {
				case "before":
					tc.event(c, peer)
				case "while":
					go tc.event(c, peer)
				}
				parked := rd.Park(func() { close(resumed) })
				if when == "after" {
					if !parked {
						t.Fatal("not parked")
					}
					tc.event(c, peer)
				}
				if parked {
					testenv.Receive(t, resumed, "the reader was not resumed")
				}
				if b, err := rd.Fill(2); string(b) != tc.input || !errors.Is(err, tc.want) {
					t.Errorf("read %q, %v; want %q, %v", b, err, tc.input, tc.want)
				}
			})
		}
	}
}

// Rule untrusted.2: A parked client loses no input, delays no other, and is still pinged and cut.
//
// The buffer is smaller than a record, so TLS often has input that the socket no longer shows.
func TestParkingLosesNoInput(t *testing.T) {
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprint("tls=", secure), func(t *testing.T) {
			c, peer := loopPair(t, newGroup(t), secure)
			rd, chunks := NewReader(c, memory.MinBuffer), make(chan []byte, 100)
			var read func()
			read = func() {
				b, err := rd.TryFill(1)
				for ; err == nil; b, err = rd.TryFill(1) {
					chunks <- bytes.Clone(b)
					rd.Discard(len(b))
				}
				if errors.Is(err, ErrWouldBlock) && !rd.Park(read) {
					read()
				}
			}
			read()
			for size := 1; size < 40_000; size += 397 {
				_, err := peer.Write(pattern(size))
				testenv.Check(t, err)
				var got []byte
				for len(got) < size {
					got = append(got, testenv.Receive(t, chunks, "only %d of %d bytes arrived", len(got), size)...)
				}
				if !bytes.Equal(got, pattern(size)) {
					t.Fatalf("a write of %d bytes has changed", size)
				}
			}
		})
	}
}

// Proves rule untrusted.2.
func TestInputBetweenTwoParkingsResumesTheReader(t *testing.T) {
	c, peer := loopPair(t, newGroup(t), false)
	rd, resumed := NewReader(c, memory.MinBuffer), make(chan struct{})
	if _, err := rd.TryFill(1); !errors.Is(err, ErrWouldBlock) {
		t.Fatalf("TryFill without input gives %v", err)
	}
	_, _ = peer.Write([]byte("a"))
	if rd.Park(func() { close(resumed) }) {
		testenv.Receive(t, resumed, "the reader was not resumed")
	}
	if b, err := rd.TryFill(1); string(b) != "a" {
		t.Errorf("read %q, %v", b, err)
	}
}

// Both arrive as one event, so a reader that waited for another one would never return.
func TestReaderSeesTheEndBehindAPartialTLSRecord(t *testing.T) {
	c, peer := loopPair(t, newGroup(t), true)
	socket := peer.(*tls.Conn).NetConn()
	_, _ = socket.Write([]byte{0x17, 3, 3, 0, 100, 1})
	_ = socket.(*net.TCPConn).CloseWrite()
	testenv.WaitFor(t, "the end has arrived", Base(c).PeerHasLeft)
	if _, err := NewReader(c, memory.MinBuffer).Fill(1); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v", err)
	}
}

func TestSlowPeerOfALoopGetsEverything(t *testing.T) {
	c, peer := loopPair(t, newGroup(t), false)
	want := bytes.Repeat(pattern(1<<20), 16) // more than the kernel's buffers take
	Base(c).SetLimits(Options{MaxPending: len(want)})
	_, err := c.Write(want)
	testenv.Check(t, err)
	Base(c).CloseAfterFlush(time.Minute)
	if got, err := io.ReadAll(peer); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d of %d bytes, %v", len(got), len(want), err)
	}
}

func TestConnectionStaysUsableIfItsGroupIsClosed(t *testing.T) {
	g := newGroup(t)
	g.Close()
	c, peer := readerPair(t, false)
	if Base(c).EnterLoop(g) {
		t.Error("the connection has entered the loop")
	}
	_, _ = peer.Write([]byte("a"))
	if b, err := NewReader(c, memory.MinBuffer).Fill(1); string(b) != "a" {
		t.Errorf("read %q, %v", b, err)
	}
}
