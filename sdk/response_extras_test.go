package sdk

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// transcript returns each message of a response, and its close code.
func (r *testResponse) transcript() string {
	var parts []string
	for hasHead := true; ; {
		message := testenv.Receive(r.f.t, r.messages, "no response")
		if message == nil {
			return strings.ReplaceAll(strings.Join(append(parts, closedWith(r.code)), "|"), "\r\n", ";")
		}
		if hasHead {
			body, err := r.head.Cut(message)
			testenv.Check(r.f.t, err)
			kind := map[wire.ResponseFlags]string{wire.ResponseWhole: "whole", wire.ResponseTrailers: "trailers", wire.ResponseInterim: "interim"}
			message = fmt.Appendf(nil, "%d %s %s%s", r.head.Status, kind[r.head.Flags], r.head.Headers, body)
			hasHead = r.head.Flags == wire.ResponseInterim
		}
		parts = append(parts, string(message))
	}
}

func respondWithExtras(w http.ResponseWriter, req *http.Request) {
	w.Header()["Content-Type"] = nil
	for _, step := range strings.Split(req.URL.Path, "/") {
		switch step {
		case "hints":
			w.WriteHeader(http.StatusContinue)
			w.WriteHeader(http.StatusProcessing)
			w.Header().Set("Link", "a")
			w.WriteHeader(http.StatusEarlyHints)
		case "announced":
			w.Header().Set("Trailer", "sum")
			defer w.Header().Set("Sum", "1")
		case "late":
			defer w.Header().Set(http.TrailerPrefix+"late", "2")
		case "huge":
			defer w.Header().Set(http.TrailerPrefix+"Late", strings.Repeat("a", wire.MaxHead))
		case "length":
			w.Header().Set("Content-Length", "1")
		case "flush":
			w.(http.Flusher).Flush()
		}
	}
	fmt.Fprint(w, "x")
}

func TestInterimResponsesAndTrailersReachOnlyANodeThatTakesThem(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startRequests(t, nil, 1, func(_ *Room, w http.ResponseWriter, req *http.Request, _ Caller) {
			if req.URL.RawQuery == "detach" {
				detachFunc(req, respondWithExtras)
			} else {
				respondWithExtras(w, req)
			}
		})
		expect := func(line string, flags wire.RequestFlags, want string) {
			t.Helper()
			if got := f.send(testRequest{line: line, flags: flags}).transcript(); !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %q, want %q", line, got, want)
			}
		}
		const extended = wire.RequestExtended
		for _, query := range []string{"", "?detach"} {
			expect("GET /hints"+query, extended, "102 interim |103 interim Link: a;|200 whole Link: a;Content-Length: 1;x|code 1000")
			expect("GET /announced/late"+query, extended, "200 trailers Trailer: Sum;x||Late: 2;Sum: 1;|code 1000")
			expect("HEAD /announced"+query, extended, "200 whole Content-Length: 1;|code 1000")
			expect("GET /huge"+query, extended, "500 whole")
			expect("GET /hints/announced/late"+query, 0, "200 whole Link: a;Content-Length: 1;x|code 1000")
		}
		expect("GET /flush?detach", extended, "200 trailers |x|code 1000")
		expect("GET /flush/late?detach", extended, "200 trailers |x||Late: 2;|code 1000")
		expect("GET /flush/huge?detach", extended, "200 trailers |x|code 1011")
		expect("GET /length/flush/late?detach", extended, "200  Content-Length: 1;|x|code 1000")
		expect("GET /flush/late?detach", 0, "200  |x|code 1000")
	})
}

func TestInterimResponseLeavesWhileTheHandlerRuns(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startProxy(t, BackendConfig{}, func(w http.ResponseWriter, req *http.Request) {
			w.WriteHeader(http.StatusEarlyHints)
			<-req.Context().Done()
		})
		resp := f.send(testRequest{line: "GET /", flags: wire.RequestExtended})
		defer resp.leave()
		resp.next()
		if resp.head.Status != http.StatusEarlyHints {
			t.Errorf("got status %d", resp.head.Status)
		}
	})
}
