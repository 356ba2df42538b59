package request_test

import (
	"errors"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Rule 34.2: The node repeats a request only if no handler has seen it, or it is GET, HEAD, an upgrade or keyed.
func TestRequestIsRepeatedOnlyIfThatIsSafe(t *testing.T) {
	w := newFixture(t)
	const key, lost, unhandled = "Idempotency-Key: k\r\n", wire.CodeUndelivered, wire.CodeUnhandled
	for _, c := range []struct {
		method, headers string
		ends            []wire.Code
		status          int
		repeated        bool
	}{
		{"POST", "", []wire.Code{unhandled, unhandled, unhandled, unhandled}, 200, false},
		{"POST", "", []wire.Code{lost}, 502, false},
		{"POST", "", []wire.Code{wire.CodeRestart}, 502, false},
		{"POST", key, []wire.Code{unhandled}, 200, false},
		{"POST", key, []wire.Code{lost, unhandled}, 200, true},
		{"POST", key, []wire.Code{lost, wire.CodeNoBackend}, 502, false},
		{"GET", key, []wire.Code{lost, lost}, 200, false},
		{"GET", "", []wire.Code{lost, lost, lost}, 502, false},
		{"GET", "", []wire.Code{wire.CodeNormal}, 502, false},
		{"POST", "", []wire.Code{wire.CodeNoBackend}, 503, false},
		{"GET", "", []wire.Code{wire.CodeNoRequests}, 501, false},
		{"POST", "", []wire.Code{4600}, 403, false},
		{"POST", "", []wire.Code{4100}, 503, false},
		{"GET", "", []wire.Code{wire.CodeBanned}, 403, false},
	} {
		conn := w.SendRaw(c.method + " /room/abc HTTP/1.1\r\n" + bearer + c.headers + "Content-Length: 2\r\n\r\nhi")
		for _, code := range c.ends {
			s := w.AwaitRequest()
			s.Out.Kick(code, "")
			s.AwaitLeave(t)
			s.Answer(418, "", "too late")
		}
		if c.status == 200 {
			s := w.awaitSession()
			if body := s.NextMessage(t); body != "hi" || s.Head().Flags&wire.RequestRepeated != 0 != c.repeated {
				t.Errorf("%+v: the repeat has %q and %q", c, body, s.Head())
			}
			s.Answer(200, "", "")
		}
		conn.Expect(c.status, "")
		if _ = conn.Close(); len(w.Router.Sessions) > 0 {
			t.Fatalf("%+v: repeated too often", c)
		}
	}
}

// Proves rule web.2.
func TestRoomLearnsThatTheClientHasLeft(t *testing.T) {
	w := newFixture(t)
	for _, streams := range []bool{false, true} {
		c, s := w.Call("GET", "")
		if streams {
			s.Begin(200, 0, "", "a")
			c.Response("GET")
		}
		_ = c.Close()
		s.AwaitLeave(t)
	}
	events := make(chan string, 2)
	c := newFixture(t, blocksInJoin(events)).SendRaw("GET /room/abc HTTP/1.1\r\n" + bearer + "\r\n")
	testenv.Receive(t, events, "no join has begun")
	_ = c.Close()
	testenv.Receive(t, events, "the join goes on")
}

func TestTimeLimitsOfARequest(t *testing.T) {
	const get = "GET /room/abc HTTP/1.1\r\n"
	for _, c := range []struct {
		name    string
		options []option
		request string
		status  int
		after   time.Duration
	}{
		{"a hung handler", nil, get + bearer + "\r\n", 504, time.Minute},
		{"a hung join", []option{blocksInJoin(make(chan string, 2))}, get + bearer + "\r\n", 504, time.Minute},
		{"a hung upgrade", nil, get + bearer + upgradeHeaders + "\r\n", 504, time.Minute},
		{"a stuck body", nil, get + bearer + "Content-Length: 9\r\n\r\nx", 408, time.Minute},
		{"a stuck larger body", nil, get + bearer + "Content-Length: 9000\r\n\r\nx", 408, time.Minute},
	} {
		memnet.Test(t, func(t *testing.T) {
			w, start := newFixture(t, c.options...), time.Now()
			conn := w.SendRaw(c.request)
			_ = conn.SetDeadline(time.Time{})
			if conn.Expect(c.status, ""); time.Since(start) != c.after {
				t.Errorf("%s: answered after %v", c.name, time.Since(start))
			}
			_ = conn.Close()
		})
	}
}

func TestStreamOutlastsTheTimeoutsButAnIdleConnectionDoesNot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, s := newFixture(t).Call("GET", "")
		_ = c.SetDeadline(time.Time{})
		s.Begin(200, 0, "", "a")
		got := c.Response("GET")
		time.Sleep(time.Hour)
		s.Send("b")
		s.Out.Kick(wire.CodeNormal, "")
		if body, err := io.ReadAll(got.Body); string(body) != "ab" || err != nil {
			t.Fatalf("got %q and %v", body, err)
		}
		start := time.Now()
		if c.ExpectEnd(); time.Since(start) != request.IdleTimeout {
			t.Errorf("closed after %v", time.Since(start))
		}
	})
}

func TestResponseIsAcknowledgedAsTheClientReads(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, s := newFixture(t).Call("GET", "")
		s.Begin(200, 0, "Content-Length: 1000000\r\n", "")
		got, part := c.Response("GET"), strings.Repeat("x", wire.ResponseWindow/4)
		for n := uint64(2); n < 5; n++ {
			s.Send(part)
			if synctest.Wait(); s.Acknowledged.Load() == n {
				t.Fatalf("message %d is acknowledged before the client has read it", n)
			}
			_, _ = io.ReadFull(got.Body, make([]byte, len(part)))
			if synctest.Wait(); s.Acknowledged.Load() != n {
				t.Fatalf("message %d is read, but %d acknowledged", n, s.Acknowledged.Load())
			}
		}
		s.Send(part)
		time.Sleep(client.Default().RequestTimeout - time.Second)
		_ = c.SetDeadline(time.Time{})
		if _, err := io.ReadFull(got.Body, make([]byte, len(part))); err != nil {
			t.Fatalf("a paused download has ended: %v", err)
		}
		s.Send(part)
		time.Sleep(client.Default().RequestTimeout)
		s.AwaitLeave(t)
	})
}

func TestEventSourceGetsNoStatusThatWouldStopItForGood(t *testing.T) {
	const get = "GET /room/abc HTTP/1.1\r\nAccept: text/event-stream\r\n"
	w := newFixture(t, func(_ *Config, _ *Deps, rt *fakeRouter) { rt.Refusal = &entrance.Refusal{Code: wire.CodeNoBackend} })
	w.SendRaw(get + bearer + "\r\n").ExpectEnd()
	w.SendRaw(get+"Host: x\r\n\r\n").Expect(401, "")
	w.SendRaw("GET /room/abc HTTP/1.1\r\n"+bearer+"\r\n").Expect(503, "")
}

func TestDotSegmentsPassWhereThePathNamesNoRoom(t *testing.T) {
	w := newFixture(t, withEcho, func(_ *Config, d *Deps, _ *fakeRouter) {
		d.Route = func(rule, _, _ string) *hostroute.Route {
			route, _ := hostroute.New(testApp, []string{map[string]string{"query": "query:room", "path": "path:/docs/{room}"}[rule]}, "home", true)
			return route
		}
	})
	w.SendRaw("GET /who/a/..%2Fb HTTP/1.1\r\nHost: query\r\n\r\n").Expect(200, "/who/a/..%2Fb")
	w.SendRaw("GET //other/%zz HTTP/1.1\r\nHost: query\r\n\r\n").Expect(400, "Bad Request")
	w.SendRaw("GET /who/..%2Fdocs/b HTTP/1.1\r\nHost: path\r\n\r\n").Expect(400, "dot segment")
}

func TestOpenRequestsAreLimited(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.RequestsPerRoom, c.ConnsPerApp = 1, 2 })
	get := func(room string) *rawHTTP { return w.SendRaw("GET /room/" + room + " HTTP/1.1\r\n" + bearer + "\r\n") }
	first, s := w.Call("GET", "")
	if got := get("abc").Expect(503, "--limit-requests-per-room"); got.Header.Get("Retry-After") == "" {
		t.Errorf("got %v", got.Header)
	}
	get("other")
	w.AwaitRequest()
	get("third").Expect(503, "--limit-conns-per-app")
	s.Answer(200, "", "")
	first.Expect(200, "")
	w.Call("GET", "")

	limited := newFixture(t, func(_ *Config, _ *Deps, rt *fakeRouter) {
		rt.Refusal = &entrance.Refusal{Code: wire.CodeTryLater, RateLimited: true}
	})
	limited.SendRaw("GET /room/abc HTTP/1.1\r\n"+bearer+"\r\n").Expect(429, "")
}

func TestBodiesCountAgainstTheMemoryBudget(t *testing.T) {
	memory := memory.NewBudget(128 << 10)
	w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.Memory = memory })
	post := "POST /room/abc HTTP/1.1\r\n" + bearer + "Content-Length: 60000\r\n\r\n" + strings.Repeat("x", 60_000)
	w.SendRaw(post)
	s := w.AwaitRequest()
	w.SendRaw(post).Expect(503, "--buffer-memory")
	s.Answer(200, "", "")
	testenv.WaitFor(t, "the memory is free", func() bool { used, _ := memory.Used(); return used == 0 })
}

// Rule web.10: A node that shuts down ends its streams, and waits for its other requests.
func TestDrainEndsStreamsAndAwaitsOtherRequests(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var draining atomic.Bool
		w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.Draining = draining.Load })
		stream, s := w.Call("GET", "")
		s.Begin(200, 0, "Content-Type: text/event-stream\r\n", "")
		events := stream.Response("GET")
		draining.Store(true)
		post, handler := w.Call("POST", "")
		time.Sleep(time.Second)
		if _, others := w.srv.Clients(); others != 1 {
			t.Errorf("%d streams count as clients", others)
		}
		drained := make(chan error, 1)
		go func() { drained <- w.srv.Drain(t.Context(), 0) }()
		if _, err := io.ReadAll(events.Body); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the stream ended with %v", err)
		}
		time.Sleep(time.Second)
		w.SendRaw("GET /room/abc HTTP/1.1\r\n"+bearer+"\r\n").Expect(503, "going away")
		if len(drained) > 0 {
			t.Error("the drain has not waited for the request")
		}
		if handler.Answer(200, "", ""); !post.Expect(200, "").Close {
			t.Error("the connection stays open")
		}
		testenv.Check(t, testenv.Receive(t, drained, "the drain goes on"))
	})
}
