package websocket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/iotest"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// recorder passes each write to a channel, and drops those that do not fit.
type recorder struct {
	net.Conn
	writes chan []byte
}

func (r recorder) Write(p []byte) (int, error) {
	select {
	case r.writes <- bytes.Clone(p):
	default:
	}
	return len(p), nil
}

func newStream(r io.Reader, side ws.State) (*Stream, <-chan []byte) {
	writes := make(chan []byte, 4)
	return NewStream(recorder{writes: writes}, r, side), writes
}

func TestGoldenFrames(t *testing.T) {
	// A fragment, a ping, the last fragment, an empty message, a close frame and a message after it.
	c, writes := newStream(bytes.NewReader(testenv.Unhex("0281010203046089810000000021808100000000628280000000008880000000008281000000007a")), ws.StateServerSide)
	if got, err := io.ReadAll(c); string(got) != "ab" || err != nil {
		t.Errorf("read %q, %v; want ab", got, err)
	}
	expect := func(want string) {
		if got := testenv.Receive(t, writes, "a frame"); !bytes.Equal(got, testenv.Unhex(want)) {
			t.Errorf("wrote %x, want %s", got, want)
		}
	}
	expect("8a0121")
	_, _ = c.Write([]byte("hi"))
	expect("82026869")
	testenv.Check(t, c.CloseWrite())
	expect("880203e8")
	if _, err := c.Write([]byte("late")); err == nil {
		t.Error("a write after the close frame succeeded")
	}
}

func TestInvalidFramesEndTheStream(t *testing.T) {
	for name, frame := range map[string]string{
		"no mask": "820161", "text": "818000000000", "reserved bit": "c28000000000", "unknown type": "838000000000",
		"continuation of nothing": "808000000000", "long ping": "89fe010000000000", "negative length": "82ff800000000000000000000000",
	} {
		c, _ := newStream(bytes.NewReader(testenv.Unhex(frame)), ws.StateServerSide)
		if got, err := io.ReadAll(c); err == nil || len(got) > 0 {
			t.Errorf("%s: read %q, %v; want an error", name, got, err)
		}
	}
}

// interrupted fails every other read, as a non-blocking socket does.
type interrupted struct {
	io.Reader
	fails bool
}

func (r *interrupted) Read(p []byte) (int, error) {
	if r.fails = !r.fails; r.fails {
		return 0, os.ErrDeadlineExceeded
	}
	return r.Reader.Read(p)
}

func readInterrupted(input []byte, side ws.State) (got []byte, err error) {
	c, _ := newStream(&interrupted{Reader: iotest.OneByteReader(bytes.NewReader(input))}, side)
	var all bytes.Buffer
	for {
		if _, err := all.ReadFrom(c); !errors.Is(err, os.ErrDeadlineExceeded) {
			return all.Bytes(), err
		}
	}
}

func TestWritesOfAnySizeArrive(t *testing.T) {
	for from, to := range map[ws.State]ws.State{ws.StateClientSide: ws.StateServerSide, ws.StateServerSide: ws.StateClientSide} {
		for _, size := range []int{1, 125, 126, maxFrame + 1} {
			c, writes := newStream(nil, from)
			want := bytes.Repeat([]byte("abcdefg"), size)[:size]
			_, _ = c.Write(want)
			if got, err := readInterrupted(<-writes, to); !bytes.Equal(got, want) || err != nil {
				t.Errorf("%d bytes from side %d: read %d, %v", size, from, len(got), err)
			}
		}
	}
}

func FuzzReadDoesNotDependOnChunks(f *testing.F) {
	f.Add(testenv.Unhex("028101020304608981000000002180810000000062"))
	f.Add(testenv.Unhex("82ff7fffffffffffffff0102030461"))
	f.Fuzz(func(t *testing.T, input []byte) {
		c, _ := newStream(bytes.NewReader(input), ws.StateServerSide)
		want, wantErr := io.ReadAll(c)
		if got, err := readInterrupted(input, ws.StateServerSide); !bytes.Equal(got, want) || (err == nil) != (wantErr == nil) {
			t.Errorf("byte by byte: %x, %v; at once: %x, %v", got, err, want, wantErr)
		}
	})
}

func FuzzHeaderIsParsedAsByTheLibrary(f *testing.F) {
	for _, header := range []string{"8200", "f18101020304", "027e0100", "89fe010001020304", "827f0000000100000000", "827f8000000000000000"} {
		f.Add(testenv.Unhex(header))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		size := headerSize(input)
		if len(input) < size {
			return
		}
		want, wantErr := ws.ReadHeader(bytes.NewReader(input))
		if got, err := parseHeader(input[:size]); err != wantErr || err == nil && got != want {
			t.Errorf("got %+v, %v; want %+v, %v", got, err, want, wantErr)
		}
	})
}
