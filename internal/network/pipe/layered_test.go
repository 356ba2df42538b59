package pipe

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
	"testing"
)

// TLS splits a large message into records. WriteLayered must not make a system call for each record, or reorder messages.
func TestRecordsOfOneWriteTakeOneCall(t *testing.T) {
	secure, client := readerPair(t, true)
	c := Base(secure)
	var calls atomic.Int32
	c.writeFunc = func(fd uintptr) bool { calls.Add(1); return c.writeSocket(fd) }
	want := pattern(200 << 10)
	arrived := make(chan []byte, 1)
	go func() {
		got := make([]byte, len(want)+2)
		_, _ = io.ReadFull(client, got)
		arrived <- got
	}()
	for _, p := range [][]byte{[]byte("<"), want, []byte(">")} {
		if n, err := c.WriteLayered(secure, p); n != len(p) || err != nil {
			t.Fatalf("%d bytes, %v", n, err)
		}
	}
	if got := <-arrived; !bytes.Equal(got[1:len(got)-1], want) || got[0] != '<' || got[len(got)-1] != '>' {
		t.Error("other bytes arrived than were written")
	}
	// The kernel may accept only part of the large message. The drain goroutine then writes the rest.
	if n := calls.Load(); n < 3 || n > 8 {
		t.Errorf("%d system calls for three messages, one of them with 13 records", n)
	}
	_ = c.Close()
	if _, err := c.WriteLayered(secure, []byte("late")); err == nil {
		t.Error("a closed connection accepts more")
	}
}

type wrappedConn struct{ net.Conn }

func (w wrappedConn) NetConn() net.Conn { return w.Conn }

func TestBaseLooksBelowEveryLayer(t *testing.T) {
	secure, client := readerPair(t, true)
	if got := Base(wrappedConn{wrappedConn{secure}}); got == nil || got != Base(secure) {
		t.Errorf("found %v", got)
	}
	if got := Base(wrappedConn{client}); got != nil {
		t.Errorf("found %v below a connection that has no Conn", got)
	}
}

// awaitConn has no file descriptor but can wait for input, like a QUIC stream.
type awaitConn struct {
	net.Conn
	input chan error
}

func (a awaitConn) Await() error { return <-a.input }

func TestReaderOfAStreamWaitsWithoutABuffer(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	below := awaitConn{near, make(chan error)}
	c := NewConn(below, Options{})
	defer c.Close()
	rd := NewReader(c, 1<<10)
	got := make(chan string)
	go func() {
		for {
			b, err := rd.Fill(1)
			if err != nil {
				got <- err.Error()
				return
			}
			got <- string(b)
			rd.Discard(len(b))
		}
	}()
	for _, want := range []string{"one", "two"} {
		below.input <- nil // unblocks Await, which the Reader must call before Read
		if _, err := far.Write([]byte(want)); err != nil {
			t.Fatal(err)
		}
		if s := <-got; s != want {
			t.Errorf("read %q", s)
		}
	}
	below.input <- io.ErrClosedPipe
	if s := <-got; s != io.ErrClosedPipe.Error() || rd.buf != nil {
		t.Errorf("the end was %s, with %d bytes of buffer", s, len(rd.buf))
	}
}
