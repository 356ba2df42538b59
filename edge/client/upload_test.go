package client

import (
	"bytes"
	"crypto/rand"
	"io"
	"math"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

const testMaxBody = 8 << 20

func withUploads(_ *Config, d *Deps, rt *fakeRouter) {
	rt.isProxy = true
	d.Settings = func(wire.AppID) AppSettings { return AppSettings{MaxBody: testMaxBody, MaxBodyFlag: "--max-body"} }
}

func randomBody(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b)
	return b
}

// readUpload acknowledges each message, until it has size bytes or the body or the attempt has ended.
func (s *fakeSession) readUpload(size int) (body []byte, trailers string) {
	for seq := uint64(1); len(body) < size; seq++ {
		select {
		case <-s.gone:
			return body, ""
		case message := <-s.got:
			if message[0] == wire.BodyEnd {
				return body, message[1:]
			}
			body = append(body, message[1:]...)
			s.out.Acked(seq)
		}
	}
	return body, ""
}

func TestLargeBodyStreamsWithItsTrailers(t *testing.T) {
	inBothVersions(t, func(t *testing.T, w *webClient) {
		sent := randomBody(testMaxBody)
		r := w.newRequest("PUT", io.MultiReader(bytes.NewReader(sent)))
		r.Trailer = http.Header{"Sum": {"1"}, "Trunkline-User-Id": {"forged"}}
		expect := w.start(r)
		s := w.awaitSession()
		if got, trailers := s.readUpload(math.MaxInt); !bytes.Equal(got, sent) || trailers != "Sum: 1\r\n" {
			t.Fatalf("got %d bytes and %q", len(got), trailers)
		}
		s.answer(201, "", "")
		if expect(201).Close {
			t.Error("the connection closes")
		}
	}, withUploads)
}

func TestServerAnswersBeforeTheUploadEnds(t *testing.T) {
	inBothVersions(t, func(t *testing.T, w *webClient) {
		body, input := io.Pipe()
		defer input.Close()
		expect := w.start(w.newRequest("POST", body))
		s := w.awaitRequest()
		s.begin(200, 0, "", "a")
		response := expect(200)
		_, _ = io.WriteString(input, "more")
		if got := s.nextMessage(t); got != "\x00more" {
			t.Errorf("the backend got %q", got)
		}
		s.out.Kick(wire.CodeNormal, "")
		if got := w.text(response); got != "a" {
			t.Errorf("the client got %q", got)
		}
	}, withUploads)
}

func TestLargeBodyIsRepeatedOnlyIfNoServerHasReadIt(t *testing.T) {
	inBothVersions(t, func(t *testing.T, w *webClient) {
		sent := randomBody(4 << 20)
		r := w.newRequest("PUT", bytes.NewReader(sent))
		r.Header.Set("Idempotency-Key", "k")
		expect := w.start(r)
		s := w.awaitRequest()
		s.nextMessage(t)
		s.out.Kick(wire.CodeUnhandled, "")
		s = w.awaitSession()
		if got, _ := s.readUpload(2 << 20); !bytes.Equal(got[:2<<20], sent[:2<<20]) || string(s.head().Headers.Get("Content-Length")) != "4194304" {
			t.Fatalf("the repeat has another body, or the head %q", s.head())
		}
		s.out.Kick(wire.CodeUndelivered, "")
		expect(502)
	}, withUploads)
}

func TestBodyAboveItsLimitNamesTheSettingToClientAndAgent(t *testing.T) {
	const want = "8388608 bytes (--max-body)"
	inBothVersions(t, func(t *testing.T, w *webClient) {
		large := make([]byte, testMaxBody+1)
		for _, body := range []io.Reader{bytes.NewReader(large), io.MultiReader(bytes.NewReader(large))} { // the second has no length
			expect := w.start(w.newRequest("PUT", body))
			s := w.awaitSession()
			s.readUpload(math.MaxInt)
			s.awaitLeave(t)
			for who, got := range map[string]string{"client": w.text(expect(413)), "agent": s.canceled.Reason, "log": w.log.String()} {
				if !strings.Contains(got, want) {
					t.Errorf("the %s has %q", who, got)
				}
			}
		}
	}, withUploads)
}

func TestSDKGetsASlowBodyWholeAndNoLargeOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newMemoryFixture(t, withUploads, withEcho, func(_ *Config, _ *Deps, rt *fakeRouter) { rt.isProxy = false })
		post := "POST /room/abc HTTP/1.1\r\n" + bearer
		c := w.sendRaw(post + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n")
		time.Sleep(2 * gatherPause)
		_, _ = io.WriteString(c, "1\r\nb\r\n0\r\n\r\n")
		c.expect(200, "POST  ab")
		w.sendRaw(post+"Expect: 100-continue\r\nContent-Length: 1048577\r\n\r\n").expect(413, "1048576 bytes (--max-message")
		time.Sleep(time.Second) // net/http waits before it closes
	})
}

func TestStalledUploadHoldsOneWindowAndTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := pipe.NewBudget(64 << 20)
		w := newMemoryFixture(t, withUploads, func(_ *Config, d *Deps, _ *fakeRouter) { d.Memory = memory })
		for size, status := range map[int]int{10: 408, 4 << 20: 504} { // the client stalls, or the server
			c := w.sendRaw("PUT /room/abc HTTP/1.1\r\n" + bearer + "Content-Length: 5000000\r\n\r\n")
			_ = c.SetDeadline(time.Time{})
			s := w.awaitRequest()
			time.Sleep(Default().RequestTimeout / 2)
			go func() { _, _ = c.Write(make([]byte, size)) }()
			start, sent := time.Now(), 0
			c.expect(status, "--request-timeout")
			for len(s.got) > 0 {
				sent += len(<-s.got)
			}
			if sent > wire.RequestWindow+wire.MaxFragment || time.Since(start) != Default().RequestTimeout {
				t.Errorf("got %d after %d bytes and %v", status, sent, time.Since(start))
			}
		}
		time.Sleep(time.Second) // net/http waits before it closes
		if used, _ := memory.Used(); used != 0 {
			t.Errorf("%d bytes remain in the budget", used)
		}
	})
}

func TestStalledUploadsHoldUpNoOtherStream(t *testing.T) {
	w := newWebClient(t, 2, withUploads)
	large := make([]byte, 4<<20)
	for range 8 {
		w.start(w.newRequest("PUT", bytes.NewReader(large)))
		w.awaitRequest()
	}
	w.start(w.newRequest("PUT", bytes.NewReader(large)))
	if got, _ := w.awaitSession().readUpload(math.MaxInt); len(got) != len(large) || w.metric("client_sockets") != 1 {
		t.Errorf("got %d bytes, on %v connections", len(got), w.metric("client_sockets"))
	}
}

func TestWindowOfAWaitingStreamCountsAgainstTheMemoryBudget(t *testing.T) {
	events := make(chan string, 2)
	w := newWebClient(t, 2, withUploads, blocksInJoin(events), func(_ *Config, d *Deps, _ *fakeRouter) { d.Memory = pipe.NewBudget(3 * streamWindow) })
	large := make([]byte, 4<<20)
	w.start(w.newRequest("PUT", bytes.NewReader(large)))
	testenv.Receive(t, events, "the first upload does not wait")
	if got := w.text(w.start(w.newRequest("PUT", bytes.NewReader(large)))(503)); !strings.Contains(got, "--buffer-memory") {
		t.Errorf("got %q", got)
	}
}

func TestChunkedBodyArrivesWholeUnlessItPausesAndMayStream(t *testing.T) {
	for _, c := range []struct {
		pause   time.Duration
		maxBody int64
		length  string
	}{{900 * time.Millisecond, testMaxBody, "2"}, {2 * time.Second, testMaxBody, ""}, {2 * time.Second, 1 << 20, "2"}} {
		synctest.Test(t, func(t *testing.T) {
			w := newMemoryFixture(t, withUploads, func(_ *Config, d *Deps, _ *fakeRouter) {
				d.Settings = func(wire.AppID) AppSettings { return AppSettings{MaxBody: c.maxBody} }
			})
			conn := w.sendRaw("POST /room/abc HTTP/1.1\r\n" + bearer + "Transfer-Encoding: chunked\r\n\r\n")
			for _, chunk := range []string{"1\r\na\r\n", "1\r\nb\r\n", "0\r\n\r\n"} {
				time.Sleep(c.pause)
				_, _ = io.WriteString(conn, chunk)
			}
			if got := w.awaitSession().head().Headers.Get("Content-Length"); string(got) != c.length {
				t.Errorf("%+v: the length is %q", c, got)
			}
		})
	}
}

func TestRefusalOutlastsAnUploadThatBreaksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newMemoryFixture(t, withUploads)
		c := w.sendRaw("POST /room/abc HTTP/1.1\r\n" + bearer + "Transfer-Encoding: chunked\r\n\r\n")
		s := w.awaitRequest()
		s.begin(401, 0, "Content-Length: 2\r\n", "")
		response := c.response("POST")
		_, _ = io.WriteString(c, "no chunk\r\n")
		synctest.Wait()
		s.send("no")
		if body, err := io.ReadAll(response.Body); string(body) != "no" {
			t.Errorf("got %q and %v", body, err)
		}
	})
}

func TestPausedUploadEndsAlthoughItsResponseHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newMemoryFixture(t, withUploads).call("PUT", "Content-Length: 5000000\r\n")
		s.begin(200, 0, "", "")
		c.response("PUT")
		time.Sleep(Default().RequestTimeout)
		s.awaitLeave(t)
	})
}

func TestAnswerToAnUnfinishedUploadPrecedesTheResetOfItsStream(t *testing.T) {
	secure, _ := testnet.TLS()
	synctest.Test(t, func(t *testing.T) {
		w := newSlowReader(t, secure)
		body, input := io.Pipe()
		defer input.Close()
		r := w.newRequest("PUT", body)
		r.ContentLength = 2 << 20
		response := w.start(r)(413)
		_, err := io.ReadFull(response.Body, make([]byte, 1))
		testenv.Check(t, err)
		start := time.Now()
		if w.text(response); time.Since(start) != resetDelay {
			t.Errorf("the stream has ended %v after the response", time.Since(start))
		}
	})
}

func TestUnreadUploadEndsAlthoughItsResponseHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s := newMemoryFixture(t, withUploads).call("PUT", "Content-Length: 5000000\r\n")
		s.begin(200, 0, "", "")
		c.response("PUT")
		go func() { _, _ = c.Write(make([]byte, 4<<20)) }()
		time.Sleep(Default().RequestTimeout)
		s.awaitLeave(t)
	})
}
