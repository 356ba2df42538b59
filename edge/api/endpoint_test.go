package api

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/network/forwarded"
)

// viaProxy serves a request of a trusted proxy. headers has one "Name: value" per line.
func (r *testAPI) viaProxy(url, headers string) *httptest.ResponseRecorder {
	q, w := httptest.NewRequest("GET", url, nil), httptest.NewRecorder()
	for line := range strings.Lines(headers) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		q.Header.Add(name, value)
	}
	r.ServeHTTP(w, forwarded.WithOrigin(q))
	return w
}

func TestAdvertisedAddressBehindAProxy(t *testing.T) {
	r, path := newTestAPI(t, nil), "/rooms/v1/"+testApp.String()+"/connectioninfo/7"
	for _, c := range []struct{ url, headers, want string }{
		{"https://a.test", "", "tls a.test:443"},
		{"https://a.test:8443", "", "tls a.test:8443"},
		{"https://a.test", "X-Forwarded-Proto: http", "tcp a.test:80"},
		{"http://a.test", "X-Forwarded-Proto: https", "tls a.test:443"},
		{"http://a.test:8443", "X-Forwarded-Proto: WSS", "tls a.test:8443"},
		{"http://a.test", "X-Forwarded-Proto: https, http\nX-Forwarded-Port: 8443, 80", "tls a.test:8443"},
		{"http://10.0.0.1:8080", "X-Forwarded-Proto: https\nX-Forwarded-Host: a.test, b.test", "tls a.test:443"},
		{"http://my_upstream:8080", "X-Forwarded-Host: [::1]\nX-Forwarded-Port: 81", "tcp [::1]:81"},
		{"http://x", "X-Forwarded-Host: a.test:8000\nX-Forwarded-Port: 80", "tcp a.test:8000"},
		{"http://x", `Forwarded: for=192.0.2.1;Proto=https;host="[::1]:8443", for=10.0.0.2;proto=http;host=x`, "tls [::1]:8443"},
		{"http://x", "Forwarded: proto=http;host=a.test\nX-Forwarded-Proto: https", "tls a.test:443"},
		{"http://a.test", "X-Forwarded-Prefix: /", "tcp a.test:80"},
		{"http://a.test", "X-Forwarded-Prefix: /my%20games/edge/", "tcp a.test:80/my%20games/edge"},
		{"http://a.test", "X-Forwarded-Prefix: /outer, /middle\nX-Forwarded-Prefix: inner", "tcp a.test:80/outer/middle/inner"},
	} {
		got := decode[struct {
			TransportType, Host, Path string
			Port                      int
		}](t, r.viaProxy(c.url+path, c.headers))
		if text := fmt.Sprintf("%s %s:%d%s", got.TransportType, got.Host, got.Port, got.Path); text != c.want {
			t.Errorf("%s with %q: %s, want %s", c.url, c.headers, text, c.want)
		}
	}
	for _, header := range []string{
		"X-Forwarded-Proto: gopher", "X-Forwarded-Host: a.test/x", "X-Forwarded-Port: 0", "X-Forwarded-Port: https",
		"X-Forwarded-Prefix: /a/../b", "X-Forwarded-Prefix: /%2e%2E", "X-Forwarded-Prefix: /a?b", `X-Forwarded-Prefix: /"><script>`,
		"X-Forwarded-Prefix: /" + strings.Repeat("a", forwarded.MaxPrefix),
	} {
		w := r.viaProxy("http://a.test"+path, header)
		checkResponse(t, header, w, 400, "bad_host")
		if name, _, _ := strings.Cut(header, ":"); !strings.Contains(w.Body.String(), name) {
			t.Errorf("%s: %s", header, w.Body)
		}
	}
	if w := r.do("GET", path, "", "X-Forwarded-Proto", "https"); !strings.Contains(w.Body.String(), `"tcp"`) {
		t.Errorf("the header of an untrusted peer was used: %s", w.Body)
	}
}

func TestDiscoveryNamesPrefixes(t *testing.T) {
	r := newTestAPI(t, func(_ *Config, d *Deps) {
		d.Regions = func() []Region {
			return []Region{{"eu", ""}, {"sa", "https://sa.test"}, {"us", "https://us.test/games/"}}
		}
	})
	const want = `[{"region":"eu","host":"a.test","port":443%s},{"region":"sa","host":"sa.test","port":443%s},` +
		`{"region":"us","host":"us.test","port":443,"path":"/games"}]`
	for header, want := range map[string]string{
		"":                          fmt.Sprintf(want, "", ""),
		"X-Forwarded-Prefix: /edge": fmt.Sprintf(want, `,"path":"/edge"`, `,"path":""`),
	} {
		if got := r.viaProxy("https://a.test/discovery/v2/ping", header).Body.String(); got != want {
			t.Errorf("with %q: %s, want %s", header, got, want)
		}
	}
}

// A proxy may remove the prefix or forward it.
func TestRoutesWorkWithAndWithoutThePublicPrefix(t *testing.T) {
	for _, prefix := range []string{"/edge", "/my%20games/edge", "/rooms"} {
		r := newTestAPI(t, func(c *Config, _ *Deps) { c.PublicURL = "https://a.test" + prefix + "/" })
		for _, start := range []string{"", prefix} {
			if w := r.do("GET", start+"/trunkline.js", ""); w.Code != 200 || w.Body.Len() == 0 {
				t.Errorf("%s/trunkline.js: %d with %d bytes", start, w.Code, w.Body.Len())
			}
			checkResponse(t, start+" login", r.do("POST", start+"/"+testApp.String()+"/login/anonymous", ""), 200, "")
			w := r.do("GET", start+"/rooms/v1/"+testApp.String()+"/connectioninfo/7", "")
			if got := decode[struct{ Path string }](t, w); got.Path != prefix {
				t.Errorf("%s: %s, want the path %s", start, w.Body, prefix)
			}
		}
		checkResponse(t, "a longer segment", r.do("GET", prefix+"x/livez", ""), 404, "not_found")
	}
}
