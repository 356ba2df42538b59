package request_test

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

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

const testMaxBody = 8 << 20

func withUploads(_ *Config, d *Deps, rt *fakeRouter) {
	rt.IsProxy = true
	d.Settings = func(wire.AppID) entrance.AppSettings {
		return entrance.AppSettings{MaxBody: testMaxBody, MaxBodyFlag: "--max-body"}
	}
}

func randomBody(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b)
	return b
}

// readUpload acknowledges each message, until it has size bytes or the body or the attempt has ended.
func readUpload(s *fakeSession, size int) (body []byte, trailers string) {
	for seq := uint64(1); len(body) < size; seq++ {
		select {
		case <-s.Gone:
			return body, ""
		case message := <-s.Got:
			if message[0] == wire.BodyEnd {
				return body, message[1:]
			}
			body = append(body, message[1:]...)
			s.Out.Acked(seq)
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
		if got, trailers := readUpload(s, math.MaxInt); !bytes.Equal(got, sent) || trailers != "Sum: 1\r\n" {
			t.Fatalf("got %d bytes and %q", len(got), trailers)
		}
		s.Answer(201, "", "")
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
		s := w.AwaitRequest()
		s.Begin(200, 0, "", "a")
		response := expect(200)
		_, _ = io.WriteString(input, "more")
		if got := s.NextMessage(t); got != "\x00more" {
			t.Errorf("the backend got %q", got)
		}
		s.Out.Kick(wire.CodeNormal, "")
		if got := w.text(response); got != "a" {
			t.Errorf("the client got %q", got)
		}
	}, withUploads)
}

// Proves rule 34.3.
func TestLargeBodyIsRepeatedOnlyIfNoServerHasReadIt(t *testing.T) {
	inBothVersions(t, func(t *testing.T, w *webClient) {
		sent := randomBody(4 << 20)
		r := w.newRequest("PUT", bytes.NewReader(sent))
		r.Header.Set("Idempotency-Key", "k")
		expect := w.start(r)
		s := w.AwaitRequest()
		s.NextMessage(t)
		s.Out.Kick(wire.CodeUnhandled, "")
		s = w.awaitSession()
		if got, _ := readUpload(s, 2<<20); !bytes.Equal(got[:2<<20], sent[:2<<20]) || string(s.Head().Headers.Get("Content-Length")) != "4194304" {
			t.Fatalf("the repeat has another body, or the head %q", s.Head())
		}
		s.Out.Kick(wire.CodeUndelivered, "")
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
			readUpload(s, math.MaxInt)
			s.AwaitLeave(t)
			for who, got := range map[string]string{"client": w.text(expect(413)), "agent": s.Canceled.Reason, "log": w.Log.String()} {
				if !strings.Contains(got, want) {
					t.Errorf("the %s has %q", who, got)
				}
			}
		}
	}, withUploads)
}

func TestSDKGetsASlowBodyWholeAndNoLargeOne(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, withUploads, withEcho, func(_ *Config, _ *Deps, rt *fakeRouter) { rt.IsProxy = false })
		post := "POST /room/abc HTTP/1.1\r\n" + bearer
		c := w.SendRaw(post + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n")
		time.Sleep(2 * request.GatherPause)
		_, _ = io.WriteString(c, "1\r\nb\r\n0\r\n\r\n")
		c.Expect(200, "POST  ab")
		w.SendRaw(post+"Expect: 100-continue\r\nContent-Length: 1048577\r\n\r\n").Expect(413, "1048576 bytes (--max-message")
		time.Sleep(time.Second) // net/http waits before it closes
	})
}

func TestStuckUploadUsesOneWindowAndTimesOut(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		memory := memory.NewBudget(64 << 20)
		w := newFixture(t, withUploads, func(_ *Config, d *Deps, _ *fakeRouter) { d.Memory = memory })
		for size, status := range map[int]int{10: 408, 4 << 20: 504} { // the client stops, or the server
			c := w.SendRaw("PUT /room/abc HTTP/1.1\r\n" + bearer + "Content-Length: 5000000\r\n\r\n")
			_ = c.SetDeadline(time.Time{})
			s := w.AwaitRequest()
			time.Sleep(client.Default().RequestTimeout / 2)
			go func() { _, _ = c.Write(make([]byte, size)) }()
			start, sent := time.Now(), 0
			c.Expect(status, "--request-timeout")
			for len(s.Got) > 0 {
				sent += len(<-s.Got)
			}
			if sent > wire.RequestWindow+wire.MaxFragment || time.Since(start) != client.Default().RequestTimeout {
				t.Errorf("got %d after %d bytes and %v", status, sent, time.Since(start))
			}
		}
		time.Sleep(time.Second) // net/http waits before it closes
		if used, _ := memory.Used(); used != 0 {
			t.Errorf("%d bytes remain in the budget", used)
		}
	})
}

func TestStuckUploadsDelayNoOtherStream(t *testing.T) {
	w := newWebClient(t, 2, withUploads)
	large := make([]byte, 4<<20)
	for range 8 {
		w.start(w.newRequest("PUT", bytes.NewReader(large)))
		w.AwaitRequest()
	}
	w.start(w.newRequest("PUT", bytes.NewReader(large)))
	if got, _ := readUpload(w.awaitSession(), math.MaxInt); len(got) != len(large) || w.Metric("client_sockets") != 1 {
		t.Errorf("got %d bytes, on %v connections", len(got), w.Metric("client_sockets"))
	}
}

func TestWindowOfAWaitingStreamCountsAgainstTheMemoryBudget(t *testing.T) {
	events := make(chan string, 2)
	w := newWebClient(t, 2, withUploads, blocksInJoin(events), func(_ *Config, d *Deps, _ *fakeRouter) { d.Memory = memory.NewBudget(3 * request.StreamWindow) })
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
		memnet.Test(t, func(t *testing.T) {
			w := newFixture(t, withUploads, func(_ *Config, d *Deps, _ *fakeRouter) {
				d.Settings = func(wire.AppID) entrance.AppSettings { return entrance.AppSettings{MaxBody: c.maxBody} }
			})
			conn := w.SendRaw("POST /room/abc HTTP/1.1\r\n" + bearer + "Transfer-Encoding: chunked\r\n\r\n")
			for _, chunk := range []string{"1\r\na\r\n", "1\r\nb\r\n", "0\r\n\r\n"} {
				time.Sleep(c.pause)
				_, _ = io.WriteString(conn, chunk)
			}
			if got := w.awaitSession().Head().Headers.Get("Content-Length"); string(got) != c.length {
				t.Errorf("%+v: the length is %q", c, got)
			}
		})
	}
}

func TestRefusalOutlastsAnUploadThatBreaksOff(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, withUploads)
		c := w.SendRaw("POST /room/abc HTTP/1.1\r\n" + bearer + "Transfer-Encoding: chunked\r\n\r\n")
		s := w.AwaitRequest()
		s.Begin(401, 0, "Content-Length: 2\r\n", "")
		response := c.Response("POST")
		_, _ = io.WriteString(c, "no chunk\r\n")
		synctest.Wait()
		s.Send("no")
		if body, err := io.ReadAll(response.Body); string(body) != "no" {
			t.Errorf("got %q and %v", body, err)
		}
	})
}

// Rule web.11: A stalled upload ends, also after its response has begun.
func TestPausedUploadEndsAlthoughItsResponseHasBegun(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, s := newFixture(t, withUploads).Call("PUT", "Content-Length: 5000000\r\n")
		s.Begin(200, 0, "", "")
		c.Response("PUT")
		time.Sleep(client.Default().RequestTimeout)
		s.AwaitLeave(t)
	})
}

func TestAnswerToAnUnfinishedUploadPrecedesTheResetOfItsStream(t *testing.T) {
	secure, _ := testnet.TLS()
	memnet.Test(t, func(t *testing.T) {
		w := newSlowReader(t, secure)
		body, input := io.Pipe()
		defer input.Close()
		r := w.newRequest("PUT", body)
		r.ContentLength = 2 << 20
		response := w.start(r)(413)
		_, err := io.ReadFull(response.Body, make([]byte, 1))
		testenv.Check(t, err)
		start := time.Now()
		if w.text(response); time.Since(start) != request.ResetDelay {
			t.Errorf("the stream has ended %v after the response", time.Since(start))
		}
	})
}

// Proves rule web.11.
func TestUnreadUploadEndsAlthoughItsResponseHasBegun(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, s := newFixture(t, withUploads).Call("PUT", "Content-Length: 5000000\r\n")
		s.Begin(200, 0, "", "")
		c.Response("PUT")
		go func() { _, _ = c.Write(make([]byte, 4<<20)) }()
		time.Sleep(client.Default().RequestTimeout)
		s.AwaitLeave(t)
	})
}
