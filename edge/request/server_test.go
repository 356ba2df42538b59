package request_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// net/http would replace a window that it does not accept by a small one.
func TestHTTP2ConnectionHasAWindowForAllItsStreams(t *testing.T) {
	secure, _ := testnet.TLS()
	framer := newFixture(t, withTLS(secure)).openIdle()
	for {
		frame, err := framer.ReadFrame()
		testenv.Check(t, err)
		if update, ok := frame.(*http2.WindowUpdateFrame); ok {
			if window := 65535 + update.Increment; window != request.MaxStreams*request.StreamWindow {
				t.Errorf("the window is %d", window)
			}
			return
		}
	}
}

func TestOptionsForTheServerHasADeadline(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t)
		w.SendRaw("OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\n").Expect(200, "")
		start := time.Now()
		_, err := io.ReadAll(w.SendRaw("OPTIONS * HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n").Reader)
		if took := time.Since(start); err != nil || took > entrance.HandshakeTimeout+request.MaxDiscardTime+client.Default().WriteTimeout {
			t.Errorf("without its body, the request ended with %v after %v", err, took)
		}
	})
}

// Rule web.20: A browser's request for another site gets 421.
func TestBrowsersRequestForAnotherSiteIsMisdirected(t *testing.T) {
	inBothVersions(t, func(t *testing.T, w *webClient) {
		w.transport.TLSClientConfig.ServerName, w.transport.TLSClientConfig.InsecureSkipVerify = "play.game.test", true
		for _, test := range []struct {
			host, headers string
			misdirected   bool
		}{
			{"api.game.test", "Sec-Fetch-Site", true},
			{"api.game.test", "Accept", false},
			{"Play.game.test:443", "Sec-Fetch-Site", false},
			{"own.example", "Sec-Fetch-Site", false},
			{"api.game.test", "Sec-Fetch-Site X-Forwarded-For", false},
			{"api.game.test", "Sec-Fetch-Site Forwarded", false},
		} {
			for _, path := range []string{"/status", "/room/abc"} {
				r := w.newRequest("GET", nil)
				r.Host, r.URL.Path = test.host, path
				for name := range strings.FieldsSeq(test.headers) {
					r.Header.Set(name, "x")
				}
				want := http.StatusOK
				if test.misdirected && w.version == 2 {
					want = http.StatusMisdirectedRequest
				}
				w.text(w.start(r)(want))
			}
		}
	}, withEcho, func(_ *Config, d *Deps, _ *fakeRouter) {
		d.MayBeOtherSite = func(host string) bool { return strings.Contains(host, ".game.test") }
	})
}

func TestVersionInAQueryIsLeftToTheRouter(t *testing.T) {
	w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) {
		d.UsesVersions = func(app wire.AppID, _ wire.RoomID) bool { return app == otherApp }
	})
	long := strings.Repeat("v", wire.MaxVersionText+1)
	for _, upgrade := range []string{"", upgradeHeaders} {
		for _, test := range []struct {
			query, header, want string
			inQuery             bool
		}{{"1.4", "", "1.4", true}, {long, "", "", true}, {"1.4", "Trunkline-Backend-Version: 2\r\n", "2", false}} {
			w.SendRaw("GET /room/abc?backendVersion=" + test.query + " HTTP/1.1\r\n" + bearer + test.header + upgrade + "\r\n")
			got := w.awaitSession().Join
			if got.BackendVersion != test.want || got.VersionInQuery != test.inQuery || !strings.Contains(string(got.Request), "?backendVersion="+test.query) {
				t.Errorf("%+v: got %q, %v and the head %q", test, got.BackendVersion, got.VersionInQuery, got.Request)
			}
		}
		w.SendRaw("GET /room/abc?token=other.bob.x&backendVersion="+long+" HTTP/1.1\r\nHost: x\r\n"+upgrade+"\r\n").Expect(400, "bad_backend_version")
	}
}
