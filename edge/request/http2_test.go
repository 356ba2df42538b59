package request_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// webClient is net/http's client for one version of HTTP, over TLS.
type webClient struct {
	*fixture
	transport *http.Transport
	version   int
}

func newWebClient(t *testing.T, version int, options ...option) *webClient {
	secure, roots := testnet.TLS()
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: version == 2}
	t.Cleanup(transport.CloseIdleConnections)
	return &webClient{newFixture(t, append(options, withTLS(secure))...), transport, version}
}

func inBothVersions(t *testing.T, f func(t *testing.T, w *webClient), options ...option) {
	for _, version := range []int{1, 2} {
		t.Run(fmt.Sprint("HTTP", version), func(t *testing.T) { f(t, newWebClient(t, version, options...)) })
	}
}

func (w *webClient) newRequest(method string, body io.Reader) *http.Request {
	r, err := http.NewRequestWithContext(w.T.Context(), method, "https://"+w.HTTP.String()+"/room/abc?token="+goodToken, body)
	testenv.Check(w.T, err)
	return r
}

// start sends r. The result waits for the response's head, which must have the status.
func (w *webClient) start(r *http.Request) (expect func(status int) *http.Response) {
	var response *http.Response
	result := make(chan error, 1)
	go func() {
		var err error
		response, err = w.transport.RoundTrip(r)
		result <- err
	}()
	return func(status int) *http.Response {
		w.T.Helper()
		testenv.Check(w.T, testenv.Receive(w.T, result, "no response has arrived"))
		if response.StatusCode != status || response.ProtoMajor != w.version {
			w.T.Fatalf("got %s %s %q, want %d", response.Proto, response.Status, w.text(response), status)
		}
		return response
	}
}

func (w *webClient) text(response *http.Response) string {
	w.T.Helper()
	body, err := io.ReadAll(response.Body)
	testenv.Check(w.T, err)
	return string(body)
}

func TestStreamsCountAgainstTheLimitsOfConnections(t *testing.T) {
	for flag, c := range map[string]struct{ perIP, perApp, status int }{"--limit-conns-per-ip": {8, 0, 429}, "--limit-conns-per-app": {0, 8, 503}} {
		w := newWebClient(t, 2, func(cfg *Config, _ *Deps, _ *fakeRouter) { cfg.ConnsPerIP, cfg.ConnsPerApp = c.perIP, c.perApp })
		open := func() (*fakeSession, *http.Response) {
			expect := w.start(w.newRequest("GET", nil))
			s := w.AwaitRequest()
			s.Begin(200, 0, "", "")
			return s, expect(200)
		}
		first, response := open()
		for range 7 {
			open()
		}
		if got := w.text(w.start(w.newRequest("GET", nil))(c.status)); !strings.Contains(got, flag) || w.Metric("client_sockets") != 1 {
			t.Errorf("got %q on %v connections", got, w.Metric("client_sockets"))
		}
		first.Out.Kick(wire.CodeNormal, "")
		w.text(response)
		open()
	}
}

func TestHTTP2StreamOutlastsTheTimeoutsUnlessItIsNotRead(t *testing.T) {
	secure, _ := testnet.TLS()
	memnet.Test(t, func(t *testing.T) {
		w := newSlowReader(t, secure)
		expect := w.start(w.newRequest("POST", strings.NewReader("hi")))
		s := w.AwaitRequest()
		s.Begin(200, 0, "", "a")
		response := expect(200)
		time.Sleep(time.Hour)
		s.Send("b")
		_, err := io.ReadFull(response.Body, make([]byte, 2))
		testenv.Check(t, err)
		s.Send(strings.Repeat("x", 30_000))
		time.Sleep(client.Default().RequestTimeout)
		s.AwaitLeave(t)
		time.Sleep(request.IdleTimeout + time.Minute)
		if open := w.Metric("client_sockets"); open != 0 {
			t.Errorf("%v idle connections are open", open)
		}
	})
}

// Proves rule web.3.
func TestInterimResponsesAndTrailersPass(t *testing.T) {
	inBothVersions(t, func(t *testing.T, w *webClient) {
		for _, announced := range []string{"", "Trailer: Sum\r\nSum: header\r\n"} {
			var interim string
			r := w.newRequest("GET", nil)
			expect := w.start(r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
				Got1xxResponse: func(status int, header textproto.MIMEHeader) error {
					interim = fmt.Sprint(status, header)
					return nil
				},
			})))
			s := w.AwaitRequest()
			s.Begin(103, wire.ResponseInterim, "Link: </a>\r\nSet-Cookie: a=1\r\n", "")
			s.Begin(200, wire.ResponseTrailers, announced, "<html>")
			s.Send("")
			s.Send("Sum: 1\r\nSet-Cookie: a=1\r\n")
			got := expect(200)
			if w.text(got) != "<html>" || fmt.Sprint(got.Trailer) != "map[Sum:[1]]" || interim != "103 map[Link:[</a>]]" {
				t.Errorf("got %q, and the trailers %v", interim, got.Trailer)
			}
			if got.Header["Link"] != nil || got.Header["Content-Type"] != nil {
				t.Errorf("the node has added to the headers %v", got.Header)
			}
		}
	})
}

func TestRequestGetsTheSameStatusOnANewAndOnAUsedConnection(t *testing.T) {
	w := newFixture(t, withEcho)
	post := "POST /room/abc HTTP/1.1\r\n" + bearer
	chunked := post + "Transfer-Encoding: chunked\r\n"
	for request, status := range map[string]int{
		"\r\n" + post:           200,
		"\r\n\r\n" + post:       200,
		post + "A: b\r\n c\r\n": 200,
		post + "Host: y\r\n":    400,
		post + "A: \x01\r\n":    400,
		post + "Content-Length: 1\r\nContent-Length: 2\r\n":                       400,
		post + "Content-Length: +1\r\n":                                           400,
		post + "Transfer-Encoding : chunked\r\n":                                  400,
		post + "Transfer-Encoding: gzip, chunked\r\n":                             501,
		post + "Content-Length: 1, 1\r\n":                                         400,
		post + "Content-Length: \r\n":                                             400,
		post + "Content-Length: 18446744073709551617\r\n":                         400,
		post + "Transfer-Encoding: \vchunked\r\n":                                 400,
		chunked + "Transfer-Encoding: chunked\r\n":                                501,
		chunked + "\r\n1\na\r\n0\r\n":                                             400,
		chunked + "\r\n1\r\nab\r\n0\r\n":                                          400,
		chunked + "\r\n10000000000000001":                                         400,
		post + "Expect: more\r\n":                                                 417,
		post + "Upgrade: websocket\r\n":                                           400,
		post + strings.Repeat("A: b\r\n", 99):                                     431,
		post + "A: " + strings.Repeat("b", 20_000) + "\r\n":                       431,
		chunked + "Content-Length: 3\r\n\r\n0\r\n":                                200,
		chunked + "\r\n0\r\nA: " + strings.Repeat("b", 3000) + "\r\n":             200,
		chunked + "\r\n0\r\nA: " + strings.Repeat("b", 20_000) + "\r\n":           431,
		"GET /room/abc HTTP/1.1\r\nHost:\r\n":                                     400,
		"GET /room/abc HTTP/1.1\r\nHost: a:b\r\n":                                 400,
		"GET /room/abc#d HTTP/1.1\r\n" + bearer:                                   400,
		"GET http://user@x/room/abc HTTP/1.1\r\n" + bearer:                        400,
		"GET /room/abc HTTP/1.2\r\n" + bearer + upgradeHeaders:                    400,
		"GET /room/abc HTTP/1.1\r\nHost: y\r\n" + bearer + upgradeHeaders:         400,
		"GET /room/abc/" + strings.Repeat("x", 20_000) + " HTTP/1.1\r\n" + bearer: 414,
	} {
		for _, earlier := range []string{"", "/status", "/room/abc"} {
			c := w.SendRaw("")
			if earlier != "" {
				_, _ = io.WriteString(c, "GET "+earlier+" HTTP/1.1\r\n"+bearer+"\r\n")
				c.Expect(200, "")
			}
			_, _ = io.WriteString(c, request+"\r\n")
			if got := c.Response("POST"); got.StatusCode != status {
				t.Errorf("%.180q after %q: got %s, want %d", request, earlier, got.Status, status)
			}
			_ = c.Close()
		}
	}
}

// Proves rule 28.1.
func TestDrainLetsADownloadFinishInItsTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t)
		download := func() (*fakeSession, io.Reader) {
			c, s := w.Call("GET", "")
			s.Begin(200, 0, "", "a")
			return s, c.Response("GET").Body
		}
		s, fits := download()
		_, late := download()
		start := time.Now()
		testenv.Check(t, w.srv.Redirect(t.Context(), math.MaxInt, 0, true))
		time.Sleep(client.Default().FinishWithin - time.Second)
		s.Send("b")
		s.Out.Kick(wire.CodeNormal, "")
		if body, err := io.ReadAll(fits); string(body) != "ab" || err != nil {
			t.Errorf("got %q and %v", body, err)
		}
		if _, err := io.ReadAll(late); err == nil || time.Since(start) != client.Default().FinishWithin {
			t.Errorf("the late download ended with %v after %v", err, time.Since(start))
		}
	})
}

func TestChunkedRequestIsTheLastOnAProxysConnection(t *testing.T) {
	post := "POST /room/abc HTTP/1.1\r\n" + bearer
	c := newFixture(t, withEcho, withHTTPProxy).SendRaw(post + "Content-Length: 200\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + post + "\r\n")
	c.Expect(200, "")
	c.ExpectEnd()
}

func TestDrainSendsALongPollAway(t *testing.T) {
	w := newFixture(t)
	c := w.SendRaw("GET /room/abc/socket.io/?EIO=4&transport=polling HTTP/1.1\r\n" + bearer + "\r\n")
	w.AwaitRequest()
	testenv.Check(t, w.srv.Redirect(t.Context(), math.MaxInt, 0, true))
	c.Expect(503, "going away")
}

func TestEvictionOfAResponseSparesTheOtherStreams(t *testing.T) {
	w := newWebClient(t, 2, func(_ *Config, d *Deps, _ *fakeRouter) { d.Memory = memory.NewBudget(512 << 10) })
	w.transport.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 1 << 10}
	expect := w.start(w.newRequest("GET", nil))
	other := w.AwaitRequest()
	w.start(w.newRequest("GET", nil))
	unread := w.AwaitRequest()
	unread.Begin(200, 0, "", strings.Repeat("x", wire.ResponseWindow))
	unread.AwaitLeave(t)
	other.Answer(200, "", "")
	expect(200)
}

// newSlowReader returns an HTTP/2 client in fake time, whose streams have a small window.
func newSlowReader(t *testing.T, secure *tls.Config, options ...option) *webClient {
	w := &webClient{fixture: newFixture(t, append(options, withTLS(secure))...), version: 2}
	w.transport = &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true, HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 1 << 10},
		DialContext: memnet.DialFunc(t),
	}
	return w
}

func TestStreamsThatTakeTurnsAreNotAborted(t *testing.T) {
	secure, _ := testnet.TLS()
	memnet.Test(t, func(t *testing.T) {
		w := newSlowReader(t, secure)
		var sessions []*fakeSession
		var responses []func(int) *http.Response
		for range 5 {
			responses = append(responses, w.start(w.newRequest("GET", nil)))
			sessions = append(sessions, w.AwaitRequest())
		}
		for _, s := range sessions {
			s.Answer(200, "", strings.Repeat("x", 30_000))
		}
		for _, expect := range responses {
			time.Sleep(client.Default().RequestTimeout / 2)
			if got := w.text(expect(200)); len(got) != 30_000 {
				t.Errorf("got %d bytes", len(got))
			}
		}
	})
}
