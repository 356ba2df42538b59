package outbound

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"testing"
)

func TestHTTPClientsReadNoProxyAsTunnelsDo(t *testing.T) {
	standard := http.DefaultTransport
	t.Cleanup(func() { http.DefaultTransport = standard })
	http.DefaultTransport = &http.Transport{Proxy: http.ProxyURL(&url.URL{Host: "proxy.test"})}

	t.Setenv("NO_PROXY", "a.test,b.test")
	if DefaultClient() != http.DefaultClient {
		t.Error("a list with commas has replaced http.DefaultClient")
	}
	t.Setenv("NO_PROXY", `"a.test b.test;c.test"`)
	choose := DefaultClient().Transport.(*http.Transport).Proxy
	for host, direct := range map[string]bool{"a.test": true, "b.test": true, "c.test": true, "d.test": false} {
		if proxy, err := choose(httptest.NewRequest(http.MethodGet, "https://"+host, nil)); err != nil || (proxy == nil) != direct {
			t.Errorf("%s has the proxy %v (%v)", host, proxy, err)
		}
	}
	CleanEnvironment()
	if got := os.Getenv("NO_PROXY"); got != "a.test,b.test,c.test" {
		t.Errorf("the clean variable is %q", got)
	}
}
