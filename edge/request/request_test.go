package request_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestRequestReachesItsRoom(t *testing.T) {
	w := newFixture(t, withRoutes, func(c *Config, _ *Deps, _ *fakeRouter) { c.PathPrefix = "/edge" })
	for _, c := range []struct {
		request, room, user, target string
		flags                       wire.RequestFlags
	}{
		{"/room/a%2Fb/x%20y?q=1 HTTP/1.1\r\n" + bearer, "a/b", "alice", "/x%20y?q=1", 0},
		{"/edge/room/login/x HTTP/1.1\r\n" + bearer, "login", "alice", "/x", 0},
		{"/room/abc?token=server.x.x HTTP/1.1\r\nHost: x\r\n", "abc", "server", "", wire.RequestServer},
		{"/docs/abc/x?token=bound.bob.x&a HTTP/1.1\r\nHost: own\r\n", "abc", "bob", "/docs/abc/x?a", wire.RequestOwnHost},
		{"http://open/docs/d?token=its HTTP/1.1\r\nHost: x\r\n", "d", "", "/docs/d?token=its", wire.RequestOwnHost | wire.RequestAnonymous},
	} {
		conn := w.SendRaw("PUT " + c.request + "Content-Length: 2\r\n\r\nhi")
		s := w.awaitSession()
		head, id := s.Head(), s.Join.Room
		if want, _ := wire.RoomOf(testApp, c.room); id != want || s.Join.RoomText() != c.room || s.Join.User != c.user || s.Join.Transport != wire.HTTPTransport {
			t.Errorf("%.30s: joined as %+v", c.request, s.Join)
		}
		if isByID := c.room == id.String(); isByID != (s.Join.RoomName == "") {
			t.Errorf("%.30s: the backend gets the name %q", c.request, s.Join.RoomName)
		}
		if body := s.NextMessage(t); body != "hi" || string(head.Target) != c.target || head.Flags != c.flags|wire.RequestExtended || string(head.Headers.Get("Content-Length")) != "2" {
			t.Errorf("%.30s: got %q with %q", c.request, body, head)
		}
		s.Answer(201, "X-Own: 1\r\n", "made")
		if got := conn.Expect(201, "made"); got.Header.Get("X-Own") != "1" || got.Close {
			t.Errorf("%.30s: response %v", c.request, got)
		}
		_ = conn.Close()
		s.AwaitLeave(t)
	}
	if withSDK, others := w.srv.Clients(); withSDK+others > 0 || w.Metric("client_joined_total") > 0 {
		t.Error("a request counts as a client")
	}
}

func TestRequestsThatTheNodeRefuses(t *testing.T) {
	w := newFixture(t, withRoutes)
	const post = "POST /room/abc HTTP/1.1\r\n"
	for _, c := range []struct {
		request string
		status  int
		closes  bool
	}{
		{post + "Host: x\r\n", 401, false},
		{post + "Host: x\r\nAuthorization: Bearer bad\r\nContent-Length: 5\r\nExpect: 100-continue\r\n", 401, true},
		{"GET /docs/abc?token=other.bob.x HTTP/1.1\r\nHost: own\r\n", 401, false},
		{"GET /room/def?token=bound.bob.x HTTP/1.1\r\nHost: x\r\n", 403, false},
		{"GET /readyz HTTP/1.1\r\nHost: open\r\n", 404, false},
		{"GET /room/ HTTP/1.1\r\n" + bearer, 400, false},
		{"GET /room/abc/%2e%2E/def HTTP/1.1\r\n" + bearer, 400, false},
		{"HEAD /room/" + strings.Repeat("x", 65) + " HTTP/1.1\r\n" + bearer, 400, false},
		{post + bearer + "Content-Length: 1048577\r\n", 413, true},
		{post + bearer + "Transfer-Encoding: chunked\r\n\r\n100001\r\n" + strings.Repeat("x", 1<<20+1), 413, true},
		{post + bearer + "Transfer-Encoding: chunked\r\n\r\nzz", 400, true},
		{post + bearer + "X: " + strings.Repeat("x", 16<<10) + "\r\n", 431, true},
	} {
		conn := w.SendRaw(c.request + "\r\n")
		method, _, _ := strings.Cut(c.request, " ")
		got := conn.Response(method)
		_, _ = io.Copy(io.Discard, got.Body)
		if got.StatusCode != c.status || got.Close != c.closes || got.Header.Get("Access-Control-Allow-Origin") != "*" {
			t.Fatalf("%.120q: got %v", c.request, got)
		}
		if c.closes {
			conn.ExpectEnd()
		} else {
			_, _ = io.WriteString(conn, "GET /status HTTP/1.1\r\nHost: x\r\n\r\n")
			conn.Expect(200, "")
		}
		_ = conn.Close()
	}
	if len(w.Router.Sessions) > 0 {
		t.Error("a refused request has reached its room")
	}
}

func TestPipelinedRequestsChangeBetweenRoomsAndTheAPI(t *testing.T) {
	w := newFixture(t, withEcho)
	large := strings.Repeat("x", 100_000)
	c := w.SendRaw("POST /room/abc/1 HTTP/1.1\r\n" + bearer + "Content-Length: 3\r\n\r\none\r\n" +
		"POST /room/abc/2 HTTP/1.1\r\n" + bearer + "Transfer-Encoding: chunked\r\n\r\n1;a=b\r\nt\r\n2\r\nwo\r\n0\r\nSum: 1\r\n\r\n" +
		"POST /app/login/anonymous HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\napi" +
		"OPTIONS /room/abc HTTP/1.1\r\nHost: x\r\nOrigin: null\r\nAccess-Control-Request-Method: PUT\r\n\r\n" +
		"POST /status HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nagain" +
		"POST /room/abc/3 HTTP/1.1\r\n" + bearer + "Content-Length: 100000\r\n\r\n" + large +
		"GET /room/abc/4 HTTP/1.0\r\n" + bearer + "Connection: keep-alive\r\n\r\n" +
		"GET /room/abc/5 HTTP/1.1\r\n" + bearer + "Connection: close\r\n\r\n" +
		"GET /room/abc/6 HTTP/1.1\r\n" + bearer + "\r\n")
	c.Expect(200, "POST /1 one")
	c.Expect(200, "POST /2 two")
	c.Expect(200, "api")
	c.Expect(204, "")
	c.Expect(200, "again")
	c.Expect(200, "POST /3 "+large)
	if got := c.Expect(200, "GET /4"); got.Header.Get("Connection") != "keep-alive" {
		t.Errorf("HTTP/1.0 got %v", got.Header)
	}
	c.Expect(200, "GET /5")
	c.ExpectEnd()
}

func TestResponsesKeepTheOrderOfManyPipelinedRequests(t *testing.T) {
	w := newFixture(t)
	var all strings.Builder
	for i := range 300 { // more than the node reads ahead
		fmt.Fprintf(&all, "GET /room/abc/%d HTTP/1.1\r\n%s\r\n", i, bearer)
	}
	c := w.SendRaw(all.String())
	for i := range 300 {
		s := w.AwaitRequest()
		s.Answer(200, "", string(s.Head().Target)+".")
		c.Expect(200, fmt.Sprintf("/%d.", i))
	}
}

func TestBodyIsRequestedWithStatus100(t *testing.T) {
	w := newFixture(t, withEcho)
	c := w.SendRaw("POST /room/abc HTTP/1.1\r\n" + bearer + "Content-Length: 2\r\nExpect: 100-continue\r\n\r\n")
	c.Expect(100, "")
	_, _ = io.WriteString(c, "hi")
	c.Expect(200, "POST  hi")
}

// Rule web.2: An aborted response never looks complete, and a room learns when a request's client leaves.
func TestResponseIsFramedForItsRequest(t *testing.T) {
	w := newFixture(t)
	for _, c := range []struct {
		name, method  string
		status        uint16
		flags         wire.ResponseFlags
		headers, want string
		parts         []string
		code          wire.Code
		length        int64
		broken        bool
	}{
		{"a stream", "GET", 200, 0, "", "ab", []string{"a", "", "b"}, wire.CodeNormal, -1, false},
		{"a download", "GET", 200, 0, "Content-Length: 2\r\n", "ab", []string{"a", "b"}, wire.CodeNormal, 2, false},
		{"a wrong length of a whole body", "GET", 200, wire.ResponseWhole, "Content-Length: 9\r\n", "a", []string{"a"}, wire.CodeNormal, 1, false},
		{"two lengths", "GET", 200, 0, "Content-Length: 1\r\nContent-Length: 2\r\n", "abc", []string{"abc"}, wire.CodeNormal, -1, false},
		{"HEAD", "HEAD", 200, wire.ResponseWhole, "Content-Length: 9\r\n", "", []string{""}, wire.CodeNormal, 9, false},
		{"HEAD of a stream", "HEAD", 200, 0, "", "", []string{"a", "b"}, wire.CodeNormal, -1, false},
		{"204", "GET", 204, wire.ResponseWhole, "", "", []string{"a"}, wire.CodeNormal, 0, false},
		{"304", "GET", 304, 0, "Content-Length: 9\r\n", "", []string{""}, wire.CodeNormal, 0, false},
		{"an aborted stream", "GET", 200, 0, "", "a", []string{"a"}, wire.CodeUndelivered, -1, true},
		{"too short", "GET", 200, 0, "Content-Length: 3\r\n", "ab", []string{"a", "b"}, wire.CodeNormal, 3, true},
		{"too long", "GET", 200, 0, "Content-Length: 2\r\n", "a", []string{"a", "bc"}, wire.CodeNormal, 2, true},
	} {
		conn, s := w.Call(c.method, "")
		s.Begin(c.status, c.flags, c.headers, c.parts[0])
		got := conn.Response(c.method)
		for _, part := range c.parts[1:] {
			s.Send(part)
		}
		s.Out.Kick(c.code, "")
		if body, err := io.ReadAll(got.Body); string(body) != c.want || (err != nil) != c.broken || got.ContentLength != c.length {
			t.Errorf("%s: got %q and %v, with length %d", c.name, body, err, got.ContentLength)
		}
		if !c.broken {
			_, _ = io.WriteString(conn, "GET /room/abc HTTP/1.1\r\n"+bearer+"\r\n")
			w.AwaitRequest().Answer(200, "", "next")
			conn.Expect(200, "next")
		}
		_ = conn.Close()
	}
}

// Proves rule web.2.
func TestAbortedStreamIsAnErrorInHTTP10(t *testing.T) {
	w := newFixture(t)
	for _, code := range []wire.Code{wire.CodeNormal, wire.CodeUndelivered} {
		c := w.SendRaw("GET /room/abc HTTP/1.0\r\n" + bearer + "Connection: keep-alive\r\n\r\n")
		s := w.AwaitRequest()
		s.Begin(200, 0, "", "a")
		got := c.Response("GET")
		s.Out.Kick(code, "")
		if body, err := io.ReadAll(got.Body); string(body) != "a" || (err == nil) != (code == wire.CodeNormal) {
			t.Errorf("code %d: got %q and %v", code, body, err)
		}
		_ = c.Close()
	}
}

func TestMalformedResponseGives502(t *testing.T) {
	w := newFixture(t)
	for _, message := range []string{"x", "\x01\x00\x65\x00\x00", "\x01\x00\xc8\x00\x04a\r\nb"} {
		c, s := w.Call("GET", "")
		s.Send(message)
		c.Expect(502, "malformed")
		s.AwaitLeave(t)
	}
}

func TestProxyDescribesItsClient(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) {
		c.ProxyFrom, c.ConnsPerIP = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, 1
	})
	const from = "X-Forwarded-For: 192.0.2.9, 192.0.2.1\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Host: forged\r\n"
	first, s := w.Call("GET", from)
	h := s.Head().Headers
	if got := fmt.Sprintf("%s %s %s", h.Get("X-Forwarded-For"), h.Get("X-Forwarded-Proto"), h.Get("X-Forwarded-Host")); got != "192.0.2.1 https " {
		t.Errorf("the backend got %s", got)
	}
	w.SendRaw("GET /room/abc HTTP/1.1\r\n"+bearer+from+"\r\n").Expect(429, "--limit-conns-per-ip")
	w.Call("GET", "X-Forwarded-For: 192.0.2.2\r\n")
	s.Answer(200, "", "")
	first.Expect(200, "")
	w.Call("GET", from) // the first connection is idle, and no longer counts
}

func TestGoAndCurlUseOneTLSConnection(t *testing.T) {
	secure, roots := testnet.TLS()
	w := newFixture(t, withEcho, withTLS(secure))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	defer transport.CloseIdleConnections()
	url, large := "https://"+w.HTTP.String()+"/room/abc/x?token="+goodToken, bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	for _, body := range []io.Reader{bytes.NewReader(large), io.MultiReader(bytes.NewReader(large))} { // the second is chunked
		response, err := (&http.Client{Transport: transport}).Post(url, "text/plain", body)
		testenv.Check(t, err)
		got, err := io.ReadAll(response.Body)
		if _ = response.Body.Close(); err != nil || string(got) != "POST /x "+string(large) {
			t.Fatalf("got %d bytes and %v", len(got), err)
		}
		if proto := w.awaitSession().Head().Headers.Get("X-Forwarded-Proto"); string(proto) != "https" || w.Metric("client_sockets") != 1 {
			t.Errorf("got %s on %v connections", proto, w.Metric("client_sockets"))
		}
	}
	testenv.NeedTools(t, "curl")
	out, err := exec.CommandContext(t.Context(), "curl", "-sSk", "--noproxy", "*", "-w", " %{num_connects}\n", "-d", "hi",
		"-H", "Expect: 100-continue", "-H", "Transfer-Encoding: chunked", url, url).CombinedOutput()
	if string(out) != "POST /x hi 1\nPOST /x hi 0\n" {
		t.Errorf("curl printed %q and ended with %v", out, err)
	}
}

func BenchmarkRequest(b *testing.B) {
	answers := make(chan *fakeSession)
	defer close(answers)
	head := (&wire.ResponseHead{Flags: wire.ResponseWhole, Status: 200, Headers: wire.Headers("Content-Type: text/plain\r\n")}).Append(nil)
	go func() {
		for s := range answers {
			s.Out.Deliver(head, false)
			s.Out.Kick(wire.CodeNormal, "")
		}
	}()
	w := newFixture(b, func(c *Config, d *Deps, rt *fakeRouter) {
		c.MessagesPerSecond, d.Router = 0, benchRouter{rt}
		rt.OnDown = func(s *fakeSession, _ []byte) error { answers <- s; return nil }
	})
	c, request, buf := w.DialRaw(w.HTTP), []byte("GET /room/abc/x HTTP/1.1\r\n"+bearer+"User-Agent: bench\r\n\r\n"), make([]byte, 1<<10)
	b.ReportAllocs()
	for b.Loop() {
		_, _ = c.Write(request)
		if n, err := c.Read(buf); !bytes.HasPrefix(buf[:n], []byte("HTTP/1.1 200")) {
			b.Fatalf("got %q and %v", buf[:n], err)
		}
	}
}

// benchRouter keeps no list of its sessions.
type benchRouter struct{ *fakeRouter }

func (f benchRouter) Request(_ context.Context, r *entrance.JoinRequest, to entrance.Responder) (entrance.Attempt, *entrance.Refusal) {
	return f.NewAttempt(r, to), nil
}
