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

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func newParking(t *testing.T) *Parking {
	p := new(Parking)
	t.Cleanup(p.Close)
	return p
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
				p := newParking(t)
				c, peer := readerPair(t, false)
				rd, resumed := NewReader(c, minBuffer), make(chan struct{})
				if _, err := rd.TryFill(1); !errors.Is(err, ErrWouldBlock) {
					t.Fatalf("TryFill without input gives %v", err)
				}
				switch when {
				case "before":
					tc.event(c, peer)
				case "while":
					go tc.event(c, peer)
				}
				parked := rd.Park(p, func() { close(resumed) })
				if when == "after" {
					if !parked || p.Len() != 1 {
						t.Fatalf("parked is %v, Len %d", parked, p.Len())
					}
					tc.event(c, peer)
				}
				if parked {
					testenv.Receive(t, resumed, "the reader was not resumed")
				}
				if b, err := rd.Fill(2); string(b) != tc.input || !errors.Is(err, tc.want) || p.Len() != 0 {
					t.Errorf("read %q, %v with %d parked; want %q, %v", b, err, p.Len(), tc.input, tc.want)
				}
			})
		}
	}
}

// The buffer is smaller than a record, so TLS often has input that the socket no longer shows.
func TestParkingLosesNoInput(t *testing.T) {
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprint("tls=", secure), func(t *testing.T) {
			p := newParking(t)
			c, peer := readerPair(t, secure)
			rd, chunks := NewReader(c, minBuffer), make(chan []byte, 100)
			var read func()
			read = func() {
				b, err := rd.TryFill(1)
				for ; err == nil; b, err = rd.TryFill(1) {
					chunks <- bytes.Clone(b)
					rd.Discard(len(b))
				}
				if errors.Is(err, ErrWouldBlock) {
					rd.Park(p, read)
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

// The socket stays registered while its reader runs, so the poller may take an event that the reader has not seen.
func TestInputBetweenTwoParkingsResumesTheReader(t *testing.T) {
	p, resumed := newParking(t), make(chan struct{}, 1)
	c, peer := readerPair(t, false)
	rd := NewReader(c, minBuffer)
	isRegistered := func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(p.conns) == 1
	}
	rd.Park(p, func() { resumed <- struct{}{} })
	_, _ = peer.Write([]byte("a"))
	testenv.Receive(t, resumed, "the reader was not resumed")
	if b, err := rd.TryFill(2); string(b) != "a" || !errors.Is(err, ErrWouldBlock) || !isRegistered() {
		t.Fatalf("read %q, %v; registered: %v", b, err, isRegistered())
	}
	_, _ = peer.Write([]byte("b"))
	testenv.WaitFor(t, "the poller has taken the event", func() bool { return !isRegistered() })
	rd.Park(p, func() { resumed <- struct{}{} })
	testenv.Receive(t, resumed, "the second input was lost")

	go func() { _, _ = rd.Fill(3) }()
	testenv.WaitFor(t, "a reader that waits has left the poller", func() bool { return !isRegistered() })
}

// Both arrive as one event, so a reader that parked now would never be resumed.
func TestReaderSeesTheEndBehindAPartialTLSRecord(t *testing.T) {
	c, peer := readerPair(t, true)
	socket := peer.(*tls.Conn).NetConn()
	_, _ = socket.Write([]byte{0x17, 3, 3, 0, 100, 1})
	_ = socket.(*net.TCPConn).CloseWrite()
	testenv.WaitFor(t, "the end has arrived", Base(c).PeerHasLeft)
	if _, err := NewReader(c, minBuffer).TryFill(1); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v", err)
	}
}

func TestBlockedReadersDelayNoOthers(t *testing.T) {
	const n = 150 // more than one poll returns
	p, resumed, release := newParking(t), make(chan struct{}, n), make(chan struct{})
	defer close(release)
	var peers []net.Conn
	for range n {
		c, peer := readerPair(t, false)
		peers = append(peers, peer)
		if !NewReader(c, minBuffer).Park(p, func() { resumed <- struct{}{}; <-release }) {
			t.Fatal("not parked")
		}
	}
	p.mu.Lock() // holds up the poller, so that events accumulate
	for _, peer := range peers {
		_, _ = peer.Write([]byte("x"))
	}
	p.mu.Unlock()
	for i := range n {
		testenv.Receive(t, resumed, "only %d readers were resumed", i)
	}
}

func TestClosedParkingTakesNoReader(t *testing.T) {
	p := newParking(t)
	p.Close()
	c, _ := readerPair(t, false)
	if NewReader(c, minBuffer).Park(p, func() {}) {
		t.Error("parked")
	}
}
