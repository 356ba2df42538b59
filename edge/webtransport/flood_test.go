package webtransport

import (
	"context"
	"io"
	"runtime"
	"testing"
	"time"
)

// checkStreamLimit calls open until the node allows no more streams. The test fails if the node allows more than its limit
// of 4.
func (w *testPort) checkStreamLimit(open func(ctx context.Context) error) {
	w.t.Helper()
	for n := range 5 {
		ctx, cancel := context.WithTimeout(w.t.Context(), 300*time.Millisecond)
		err := open(ctx)
		cancel()
		if err != nil {
			w.t.Logf("after %d streams: %v", n, err)
			return
		}
	}
	w.t.Error("the client has opened 5 streams")
}

// If a stream ends right after its header, quic-go frees the stream but webtransport-go keeps a reference. Such streams must
// still count against the stream limit.
func TestFloodOfEmptyStreamsIsStopped(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // keeps each stream's header and FIN in one packet
	for name, c := range map[string]struct {
		open    bool
		session byte
	}{"of its session": {true, 0}, "of another session": {true, 40}, "before a session": {false, 0}} {
		t.Run(name, func(t *testing.T) {
			w := newTestPort(t, time.Minute)
			if c.open {
				w.openSession()
			} else { // a rejected request ensures that the client has opened its HTTP/3 control stream
				_, _, _ = w.Dial(t.Context(), w.url("/connect/chess"), nil)
			}
			w.checkStreamLimit(func(ctx context.Context) error {
				s, err := w.conn.OpenUniStreamSync(ctx)
				if err != nil {
					return err
				}
				_, _ = s.Write([]byte{0x40, 0x54, c.session}) // 0x54 marks a unidirectional WebTransport stream
				return s.Close()
			})
		})
	}
}

func TestFloodOfResetsIsStopped(t *testing.T) {
	w := newTestPort(t, time.Minute)
	_, first := w.openSession()
	if _, err := first.Write([]byte("a")); err != nil {
		t.Fatal(err)
	}
	w.checkStreamLimit(func(ctx context.Context) error {
		s, err := w.conn.OpenStreamSync(ctx)
		if err == nil {
			s.CancelRead(0)
			s.CancelWrite(0)
		}
		return err
	})
	_, _ = first.Write([]byte("b"))
	if _, err := io.ReadFull(first, make([]byte, 2)); err != nil {
		t.Errorf("the first stream got %v", err)
	}
}
