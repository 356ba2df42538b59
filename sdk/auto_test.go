package sdk

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
)

// startRegion starts a discovery endpoint that responds with list() after a delay.
func startRegion(t *testing.T, delay time.Duration, list func() string) (host string) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/discovery/v2/ping" {
			t.Errorf("a request for %s", r.URL)
		}
		time.Sleep(delay)
		_, _ = fmt.Fprint(w, list())
	}))
	t.Cleanup(s.Close)
	return strings.TrimPrefix(s.URL, "http://")
}

func autoClient(t *testing.T, addr string) *Client {
	c, err := NewClient(ClientConfig{Addrs: []string{addr}, App: strings.Repeat("ab", 32), Room: "lobby", Auto: true})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestTheNearestRegionIsPreferred(t *testing.T) {
	t.Parallel()
	var hosts []string
	list := func() string {
		text := []string{`{"region":"gone","host":"127.0.0.1","port":1}`}
		for _, host := range hosts {
			name, port, _ := strings.Cut(host, ":")
			text = append(text, fmt.Sprintf(`{"region":"x","host":%q,"port":%s}`, name, port))
		}
		return "[" + strings.Join(text, ",") + "]"
	}
	far, near := startRegion(t, measureTimeout/3, list), startRegion(t, 0, list)
	hosts = []string{far, near}
	if got := autoClient(t, "ws://"+far).regions.findNearest(t.Context(), "ws://"+far); got != "ws://"+near {
		t.Errorf("a client at the far region prefers %q", got)
	}
	if got := autoClient(t, "ws://"+near).regions.findNearest(t.Context(), "ws://"+near); got != "" {
		t.Errorf("a client at the near region prefers %q", got)
	}
}

func TestAClientBeginsWithThePreferredRegion(t *testing.T) {
	first, second := newFakeNode(t, true), newFakeNode(t, true)
	c := autoClient(t, first.addr())
	c.search.preferred = second.addr()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	second.nextClient(t).nc.Close()
	first.nextClient(t)
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestANodeWithoutRegionsChangesNothing(t *testing.T) {
	for _, answer := range []string{"nonsense", `{"code":"not_found"}`, "[]", `[{"host":"x","port":123456}]`, strings.Repeat("[", maxResponse+1)} {
		addr := "ws://" + startRegion(t, 0, func() string { return answer })
		if got := autoClient(t, addr).regions.findNearest(t.Context(), addr); got != "" {
			t.Errorf("%.20q leads to %q", answer, got)
		}
	}
	if _, err := NewClient(ClientConfig{Addrs: []string{"tls://a:7148"}, App: strings.Repeat("ab", 32), Room: "lobby", Auto: true}); err == nil {
		t.Error("Auto was accepted for the TCP port")
	}
}

func TestRegionsKeepTheirPrefixAndBrackets(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.EscapedPath() != "/my%20edge/discovery/v2/ping" {
			http.NotFound(w, r)
			return
		}
		_, _ = fmt.Fprint(w, `[{"host":"2001:db8::1","port":80}, {"host":"[2001:db8::2]","port":80,"path":""}, {"host":"eu","port":81,"path":"/eu"}]`)
	}))
	defer s.Close()
	u, err := url.Parse(strings.Replace(s.URL, "http", "ws", 1) + "/my%20edge/")
	if err != nil {
		t.Fatal(err)
	}
	nodes, err := autoClient(t, "ws://"+u.Host).regions.fetchRegions(t.Context(), u)
	if want := "[ws://[2001:db8::1]:80/my%20edge ws://[2001:db8::2]:80 ws://eu:81/eu]"; err != nil || fmt.Sprint(nodes) != want {
		t.Errorf("got %v, %v, want %s", nodes, err, want)
	}
}
