package request_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// openStream sends the request of an EventSource on a new HTTP/2 connection. If cancels is set, its reset follows in the same write.
func (w *fixture) openStream(cancels bool) *http2.Framer {
	c := tls.Client(w.DialRaw(w.HTTP), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	var head bytes.Buffer
	encoder := hpack.NewEncoder(&head)
	for _, field := range [][2]string{
		{":method", "GET"}, {":scheme", "https"}, {":authority", "x"}, {":path", "/room/abc?token=" + goodToken}, {"accept", "text/event-stream"},
	} {
		testenv.Check(w.T, encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}))
	}
	out := bytes.NewBufferString(http2.ClientPreface)
	framer := http2.NewFramer(out, nil)
	testenv.Check(w.T, framer.WriteSettings())
	testenv.Check(w.T, framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: head.Bytes(), EndStream: true, EndHeaders: true}))
	if cancels {
		testenv.Check(w.T, framer.WriteRSTStream(1, http2.ErrCodeCancel))
	}
	_, err := io.Copy(c, out)
	testenv.Check(w.T, err)
	return http2.NewFramer(nil, c)
}

// countFrames reads until the connection ends.
func countFrames(framer *http2.Framer) map[http2.FrameType]int {
	counts := map[http2.FrameType]int{}
	for {
		frame, err := framer.ReadFrame()
		if err != nil {
			return counts
		}
		counts[frame.Header().Type]++
	}
}

// Proves rule web.10.
func TestEventSourceIsSentToAnotherNodeWithoutAStatus(t *testing.T) {
	secure, _ := testnet.TLS()
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, withTLS(secure))
		testenv.Check(t, w.srv.Drain(t.Context(), 0))
		if got := countFrames(w.openStream(false)); got[http2.FrameGoAway] != 1 || got[http2.FrameRSTStream] == 0 || got[http2.FrameHeaders] != 0 {
			t.Errorf("got the frames %v", got)
		}
	})
}

// Proves rule web.10.
func TestCanceledStreamDoesNotDelayADrain(t *testing.T) {
	secure, _ := testnet.TLS()
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, withTLS(secure))
		for range 10 { // the reset races with the start of the handler
			go countFrames(w.openStream(true))
			synctest.Wait()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		testenv.Check(t, w.srv.Drain(ctx, 0))
	})
}

// Proves rule web.10.
func TestStopAwaitsTheErrorsOfInterruptedRequests(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t)
		c, s := w.Call("POST", "")
		w.Call("POST", "") // this one never ends
		s.Out.Close(wire.CodeRestart, "")
		go func() {
			w.srv.AwaitResponses(t.Context())
			w.Stop()
		}()
		synctest.Wait()
		c.Expect(502, "may have taken effect")
		start := time.Now()
		if c.ExpectEnd(); time.Since(start) > linger {
			t.Errorf("the stop has waited for %v", time.Since(start))
		}
	})
}
