package webtransport

import (
	"context"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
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

// webtransport-go returns the credit of a reset stream, so it must keep nothing of that stream.
func TestFloodOfResetsTakesNoMemory(t *testing.T) {
	for name, header := range map[string][]byte{"no header": nil, "its session": {0x40, 0x41, 0}, "another session": {0x40, 0x41, 40}} {
		t.Run(name, func(t *testing.T) {
			w := newTestPort(t, time.Minute)
			_, first := w.openSession()
			if _, err := first.Write([]byte("a")); err != nil {
				t.Fatal(err)
			}

			before := testenv.HeapInUse()
			for range 1000 {
				ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
				s, err := w.conn.OpenStreamSync(ctx)
				cancel()
				if err != nil {
					break // the stream limit has stopped the flood
				}
				_, _ = s.Write(header)
				s.SetReliableBoundary()
				s.CancelRead(0)
				s.CancelWrite(0)
			}
			if took := testenv.HeapInUse() - before; took > 500<<10 {
				t.Errorf("the node keeps %d KiB for one client", took>>10)
			}

			_, _ = first.Write([]byte("b"))
			if _, err := io.ReadFull(first, make([]byte, 2)); err != nil {
				t.Errorf("the first stream got %v", err)
			}
		})
	}
}
