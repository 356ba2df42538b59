package sdk

import (
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"testing"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Rule web.8: A redirect stays in its room, and takes its token to no other site.
func TestRedirectStaysInItsRoom(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var locations map[string]string
		data, err := os.ReadFile("js/test/testdata/locations.json")
		testenv.Check(t, err)
		testenv.Check(t, json.Unmarshal(data, &locations))
		mux := http.NewServeMux()
		mux.Handle("/dir/", http.RedirectHandler("next", http.StatusFound))
		mux.HandleFunc("/{$}", func(w http.ResponseWriter, req *http.Request) {
			w.Header().Set("Location", req.FormValue("to"))
			w.WriteHeader(http.StatusFound)
		})
		expect := func(f *requestFixture, flags wire.RequestFlags, target, want string) {
			t.Helper()
			resp := f.send(testRequest{line: "GET " + target, flags: flags, headers: "Host: edge.test\r\nX-Forwarded-Prefix: /base/room/a%20b\r\n"})
			if got := string(resp.expect("30").head.Headers.Get("Location")); got != want {
				t.Errorf("%s: got %q, want %q", target, got, want)
			}
		}
		f := startRequests(t, nil, 1, func(_ *Room, w http.ResponseWriter, req *http.Request, _ Caller) { mux.ServeHTTP(w, req) })
		for location, want := range locations {
			expect(f, 0, "/?to="+url.QueryEscape(location), want)
		}
		expect(f, 0, "/dir", "/base/room/a%20b/dir/")
		expect(f, 0, "/dir/", "/base/room/a%20b/dir/next")
		expect(f, wire.RequestOwnHost, "/dir", "/dir/")
		expect(startProxy(t, BackendConfig{}, mux.ServeHTTP), 0, "/dir", "/dir/")
	})
}
