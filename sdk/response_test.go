package sdk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/httpconv"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

var writerCases = map[string]func(w http.ResponseWriter){
	"empty":   func(http.ResponseWriter) {},
	"sniffed": func(w http.ResponseWriter) { fmt.Fprint(w, "<ht"); fmt.Fprint(w, "ml>") },
	"no-type": func(w http.ResponseWriter) { w.Header()["Content-Type"] = nil; fmt.Fprint(w, "<html>") },
	"encoded": func(w http.ResponseWriter) { w.Header().Set("Content-Encoding", "br"); fmt.Fprint(w, "x") },
	"late-header": func(w http.ResponseWriter) {
		w.WriteHeader(201)
		w.Header().Set("Late", "x")
		w.WriteHeader(400)
	},
	"odd-headers": func(w http.ResponseWriter) {
		w.Header()["A"], w.Header()["b c"] = []string{"1\r\nB: 2", " 3 "}, []string{"x"}
	},
	"early-hints": func(w http.ResponseWriter) { w.WriteHeader(103); w.WriteHeader(404) },
	"no-content":  func(w http.ResponseWriter) { w.WriteHeader(204); fmt.Fprint(w, "x") },
	"unmodified":  func(w http.ResponseWriter) { w.Header().Set("Content-Type", "a/b"); w.WriteHeader(304) },
	"short":       func(w http.ResponseWriter) { w.Header().Set("Content-Length", "3"); fmt.Fprint(w, "x") },
	"aborted":     func(w http.ResponseWriter) { fmt.Fprint(w, "x"); panic(http.ErrAbortHandler) },
	"large": func(w http.ResponseWriter) {
		w.Header().Set("Content-Length", "1000000")
		fmt.Fprint(w, strings.Repeat("0123456789", 1e5))
	},
	"controller": func(w http.ResponseWriter) {
		c, soon := http.NewResponseController(w), time.Now().Add(time.Minute)
		fmt.Fprint(w, c.SetReadDeadline(soon), c.SetWriteDeadline(soon), c.EnableFullDuplex())
	},
}

func TestResponseIsThatOfNetHTTP(t *testing.T) {
	t.Parallel()
	handler := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { writerCases[req.URL.Path[1:]](w) })
	server := httptest.NewUnstartedServer(handler)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Start()
	defer server.Close()
	f := startRequests(t, nil, 1, func(_ *Room, w http.ResponseWriter, req *http.Request, _ Caller) {
		if req.URL.RawQuery == "detach" {
			Detach(req, handler)
		} else {
			handler(w, req)
		}
	})
	for name := range writerCases {
		for _, method := range []string{"GET", "HEAD"} {
			want := describeServed(t, server, method, name)
			for _, query := range []string{"", "detach"} {
				resp, got := f.send(testRequest{line: method + " /" + name + "?" + query}), "broken"
				if body := resp.rest(); resp.code == wire.CodeNormal {
					header, _ := httpconv.ParseHeaders(resp.head.Headers)
					got = fmt.Sprint(resp.head.Status, header, body)
				}
				if got != want {
					t.Errorf("%s %s %s: got %.200q, want %.200q", method, name, query, got, want)
				}
			}
		}
	}
}

func describeServed(t *testing.T, server *httptest.Server, method, path string) string {
	req, err := http.NewRequest(method, server.URL+"/"+path, nil)
	testenv.Check(t, err)
	resp, err := server.Client().Do(req)
	if err != nil {
		return "broken"
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return "broken"
	}
	resp.Header.Del("Date") // the node adds it
	return fmt.Sprint(resp.StatusCode, resp.Header, string(body))
}

func TestRequestIsThatOfNetHTTP(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		mux := http.NewServeMux()
		describe := func(w http.ResponseWriter, req *http.Request) {
			body, _ := io.ReadAll(req.Body)
			fmt.Fprintf(w, "%s %s %s %q %d %q %v ", req.Host, req.RemoteAddr, req.RequestURI, req.PathValue("id"), req.ContentLength, body, req.Header)
		}
		mux.HandleFunc("/{$}", describe)
		mux.HandleFunc("PUT /items/{id}", func(_ http.ResponseWriter, req *http.Request) { detachFunc(req, describe) })
		f := startRequests(t, nil, 1, func(_ *Room, w http.ResponseWriter, req *http.Request, c Caller) {
			w.Header().Set("Caller", fmt.Sprintln(c.User, c.Name, c.Addr, c.Server, c.Anonymous, RequestTarget(req)))
			mux.ServeHTTP(w, req)
		})
		resp := f.send(testRequest{line: "GET ?a=b", user: "ann", flags: wire.RequestServer}).expect(`200  [::1]:0 /?a=b "" 0 "" map[] .`)
		if got := string(resp.head.Headers.Get("Caller")); got != "ann Ann ::1 true false ?a=b" || resp.head.Flags != wire.ResponseWhole {
			t.Errorf("the caller is %q, and the flags are %d", got, resp.head.Flags)
		}
		f.send(testRequest{line: "PUT /items/a%2Fb", headers: "host: h\r\nx-a: 1\r\nB: 2\r\nX-A: 3\r\n", body: "hi"}).
			expect(`200 h [::1]:0 /items/a%2Fb "a/b" 2 "hi" map[B:[2] X-A:[1 3]] .`)
		f.send(testRequest{line: "POST /items/1"}).expect("405")
		if n := f.backend.Sessions(); n != 0 {
			t.Errorf("the backend counts %d sessions", n)
		}
	})
}

func TestUnsendableResponseIs500(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startRequests(t, nil, 1, func(_ *Room, w http.ResponseWriter, req *http.Request, _ Caller) {
			switch req.URL.Path {
			case "/long":
				w.Header().Set("A", strings.Repeat("a", wire.MaxHead))
			case "/control":
				detachFunc(req, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("A", "\x00"); w.(http.Flusher).Flush() })
			case "/huge":
				_, _ = w.Write(make([]byte, maxBufferedResponse+1))
			case "/twice":
				Detach(req, http.NotFoundHandler())
				Detach(req, http.NotFoundHandler())
			}
		})
		for _, path := range []string{"/long", "/control", "/huge", "/twice"} {
			f.send(testRequest{line: "GET " + path}).expect("500 the r")
		}
	})
}

func TestReverseProxyStreamsAndAbortsInsideDetach(t *testing.T) {
	proceed := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		_, _ = io.Copy(w, req.Body)
		w.(http.Flusher).Flush()
		if <-proceed; req.URL.Path == "/cut" {
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	target, _ := url.Parse(server.URL)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, proxy.ErrorLog = server.Client().Transport, log.New(io.Discard, "", 0)
	f := startRequests(t, nil, 1, func(_ *Room, _ http.ResponseWriter, req *http.Request, _ Caller) { Detach(req, proxy) })
	for path, want := range map[string]string{"/": "200 .", "/cut": closedWith(wire.CodeInternal)} {
		resp := f.send(testRequest{line: "POST " + path, body: "hi"})
		for body, ok := resp.next(); string(body) != "hi"; body, ok = resp.next() {
			if !ok {
				t.Fatal("the response has ended early")
			}
		}
		proceed <- struct{}{}
		resp.expect(want)
	}
}

func TestSlowReaderStopsOnlyItsOwnResponse(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		writers, ended := make(chan http.ResponseWriter, 1), make(chan error, 1)
		f := startRequests(t, nil, 1, func(_ *Room, _ http.ResponseWriter, req *http.Request, _ Caller) {
			if req.URL.Path == "/endless" {
				detachFunc(req, func(w http.ResponseWriter, _ *http.Request) {
					writers <- w
					var err error
					for err == nil {
						_, err = w.Write(make([]byte, wire.MaxFragment))
					}
					ended <- err
				})
			}
		})
		readWindow := func(resp *testResponse) {
			for size := 0; size < wire.ResponseWindow-wire.MaxFragment; {
				body, _ := resp.next()
				size += len(body)
			}
		}
		for _, want := range []error{context.Canceled, os.ErrDeadlineExceeded} {
			resp := f.send(testRequest{line: "GET /endless"})
			w := <-writers
			readWindow(resp)
			resp.ack()
			readWindow(resp)
			f.send(testRequest{line: "GET /"}).expect("200")
			if synctest.Wait(); len(resp.messages) > 4 {
				t.Errorf("%d messages exceed the window", len(resp.messages))
			}
			if want == context.Canceled {
				resp.leave()
			} else {
				testenv.Check(t, http.NewResponseController(w).SetWriteDeadline(time.Now().Add(time.Millisecond)))
			}
			if err := testenv.Receive(t, ended, "the write is still blocked"); !errors.Is(err, want) {
				t.Errorf("the write fails with %v, want %v", err, want)
			}
		}
	})
}

func BenchmarkRequest(b *testing.B) {
	f := startRequests(b, nil, 1, func(_ *Room, w http.ResponseWriter, _ *http.Request, _ Caller) { _, _ = io.WriteString(w, "ok") })
	b.ReportAllocs()
	for b.Loop() {
		f.send(testRequest{line: "GET /a", headers: "Host: h\r\nAccept: */*\r\nUser-Agent: u\r\n"}).rest()
		f.responses.Delete(f.channel)
	}
}

func TestResponseWindowGrowsOnlyForACurrentNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		grows := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, w.(*responseWriter).out.window.Grows) }
		proxy := startProxy(t, BackendConfig{}, grows)
		proxy.send(testRequest{line: "GET /", flags: wire.RequestExtended}).expect("200 true.")
		proxy.send(testRequest{line: "GET /"}).expect("200 false.")
		other := startRequests(t, nil, 1, func(_ *Room, w http.ResponseWriter, req *http.Request, _ Caller) { grows(w, req) })
		other.send(testRequest{line: "GET /", flags: wire.RequestExtended}).expect("200 true.")
		other.send(testRequest{line: "GET /"}).expect("200 false.")
	})
}
