package outbound

import (
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http/httpproxy"
)

// otherSeparators are the characters that count like a comma in NO_PROXY: white space, semicolons and bars, which separate its entries for
// some programs, and quotes that no shell has removed. Package net/http would take them for part of a name.
const otherSeparators = " \t\r\n;|\"'"

func withCommas(noProxy string) string {
	entries := strings.FieldsFunc(noProxy, func(r rune) bool { return r == ',' || strings.ContainsRune(otherSeparators, r) })
	return strings.Join(entries, ",")
}

// bypassesProxy reports whether the URL's host is on loopback, or listed in the value of NO_PROXY.
func bypassesProxy(target *url.URL, noProxy string) bool {
	// Give package httpproxy a dummy proxy, so that it only matches the host against NO_PROXY. It must not parse the real proxy, because
	// it would take a malformed one for a host name.
	match := (&httpproxy.Config{HTTPProxy: "proxy", HTTPSProxy: "proxy", NoProxy: withCommas(noProxy)}).ProxyFunc()
	proxy, _ := match(target)
	return proxy == nil
}

// CleanEnvironment rewrites the process's NO_PROXY and no_proxy with commas between the entries, for libraries that read them directly.
func CleanEnvironment() {
	for _, name := range []string{"NO_PROXY", "no_proxy"} {
		if value := os.Getenv(name); value != "" {
			_ = os.Setenv(name, withCommas(value)) // the name is valid
		}
	}
}

// NewTransport returns a copy of [http.DefaultTransport] that reads NO_PROXY as a [Dialer] does, so that white space, semicolons, bars and
// quotes separate its entries too.
func NewTransport() *http.Transport {
	transport, ok := http.DefaultTransport.(*http.Transport)
	if !ok {
		transport = &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute}
	}
	transport = transport.Clone()

	noProxy := httpproxy.FromEnvironment().NoProxy
	chooseProxy := transport.Proxy
	if chooseProxy == nil || !strings.ContainsAny(noProxy, otherSeparators) {
		return transport
	}

	transport.Proxy = func(r *http.Request) (*url.URL, error) {
		if bypassesProxy(r.URL, noProxy) {
			return nil, nil
		}
		return chooseProxy(r)
	}
	return transport
}

var sharedTransport = sync.OnceValue(NewTransport)

// DefaultClient returns [http.DefaultClient]. If NO_PROXY has separators that net/http would misread, and that client has the standard
// transport, it returns a copy whose transport reads NO_PROXY correctly.
func DefaultClient() *http.Client {
	_, isStandard := http.DefaultTransport.(*http.Transport)
	if !isStandard || http.DefaultClient.Transport != nil || !strings.ContainsAny(httpproxy.FromEnvironment().NoProxy, otherSeparators) {
		return http.DefaultClient
	}
	client := *http.DefaultClient
	client.Transport = sharedTransport()
	return &client
}
