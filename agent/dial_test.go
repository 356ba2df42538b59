package agent

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// Rule 17.6: A client cannot make a server count as down with a path that the server ignores or answers with 503.
//
// A client at /room/ chooses the path, and many servers never answer an upgrade at a path that they do not know.
func TestOneClientsPathDoesNotMakeTheServerCountAsDown(t *testing.T) {
	for _, test := range []struct {
		path     string
		others   int // the status of all other paths, or 0 if they hang
		wantDown bool
	}{{"/hang", 426, false}, {"/full", 426, false}, {"/full", 503, true}, {"/hang", 0, true}} {
		t.Run(test.path, func(t *testing.T) {
			t.Parallel()
			r := newTestRelay(t, Config{}, nil)
			r.left = make(chan struct{})
			r.leave(wire.CodeAbnormal, "") // some clients give up long before the agent does
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				switch {
				case req.URL.Path == "/full":
					w.WriteHeader(http.StatusServiceUnavailable)
				case req.URL.Path == "/hang" || test.others == 0:
					<-req.Context().Done()
				default:
					w.WriteHeader(test.others)
				}
			}))
			defer server.Close()
			var down atomic.Bool
			r.server.url, r.server.health.report = server.URL, func(sdk.Health) { down.Store(true) }
			if test.path == "/hang" {
				r.agent.slowHandshake = time.Millisecond
			}
			r.url = &url.URL{Scheme: "ws", Host: server.Listener.Addr().String(), Path: test.path}
			r.upgrade = upgrade{isPending: true, paths: &pathMap{}}
			if _, err := r.dial(); err == nil || down.Load() != test.wantDown {
				t.Errorf("with status %d at other paths, the dial ends with %v, and down is %t", test.others, err, down.Load())
			}
		})
	}
}
