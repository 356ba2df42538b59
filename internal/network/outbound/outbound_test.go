package outbound

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http/httpproxy"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

const node = "edge.test:7147"

func TestNoProxy(t *testing.T) {
	cases, err := os.ReadFile("testdata/no_proxy.txt")
	testenv.Check(t, err)
	for _, line := range strings.Split(strings.TrimSpace(string(cases)), "\n")[1:] {
		words := strings.Split(line, " ")
		d := Dialer{Env: httpproxy.Config{HTTPSProxy: "proxy.test", NoProxy: strings.Join(words[2:], " ")}}
		if _, value := d.setting(words[1], true); (value == "") != (words[0] == "direct") {
			t.Errorf("%s: got the proxy %q", line, value)
		}
	}
}

// network has a node and the proxy proxy.test:80, in memory.
type network struct {
	direct   func(context.Context) error
	status   int
	requests chan *http.Request
}

func (n *network) dial(ctx context.Context, addr string) (net.Conn, error) {
	near, far := net.Pipe()
	if addr != "proxy.test:80" {
		return near, n.direct(ctx)
	}
	status := n.status
	go func() {
		if r, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
			n.requests <- r
			fmt.Fprintf(far, "HTTP/1.0 %d Status\r\n\r\n", status)
		}
	}()
	return near, nil
}

func newDialer(env httpproxy.Config) (*Dialer, *network) {
	n := &network{status: http.StatusOK, requests: make(chan *http.Request, 8)}
	return &Dialer{Direct: n.dial, Env: env}, n
}

func TestTheProxyGetsItsCredentials(t *testing.T) {
	d, n := newDialer(httpproxy.Config{HTTPSProxy: "http://ann:p%40ss@proxy.test", HTTPProxy: "proxy.test:80"})
	for secure, want := range map[bool]string{true: "Basic YW5uOnBAc3M=", false: ""} {
		_, err := d.Dial(t.Context(), node, secure)
		testenv.Check(t, err)
		if r := <-n.requests; r.Method != http.MethodConnect || r.RequestURI != node || r.Header.Get("Proxy-Authorization") != want {
			t.Errorf("got %s %s with %v, want the credentials %q", r.Method, r.RequestURI, r.Header, want)
		}
	}
}

// Proves rule web.16.
func TestErrorsExplainAndHaveNoCredentials(t *testing.T) {
	for _, c := range []struct {
		status      int
		proxy, want string
	}{
		{407, "ann:canary@proxy.test", "wants valid credentials (HTTP 407)"},
		{403, "ann:canary@proxy.test", "forbids connections to " + node},
		{502, "ann:canary@proxy.test", "did not reach " + node},
		{200, "socks5://ann:canary@proxy.test", "invalid HTTPS_PROXY"},
		{200, "http://ann:canary#@proxy.test", "invalid HTTPS_PROXY"},
		{200, "http://canary:1/canary@proxy.test", "invalid HTTPS_PROXY"},
	} {
		d, n := newDialer(httpproxy.Config{HTTPSProxy: c.proxy})
		n.status = c.status
		_, err := d.Dial(t.Context(), node, true)
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, "canary") {
			t.Errorf("%s with %d: got %q, want %q", c.proxy, c.status, text, c.want)
		}
	}
}

// Rule web.17: A backend that reaches its tunnel port directly never uses `HTTPS_PROXY`.
func TestTheProxyIsUsedOnlyWhileTheDirectWayFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 3 * time.Second
		works := func(context.Context) error { return nil }
		refused := func(context.Context) error { return errors.New("refused") }
		dropped := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		type step struct {
			direct      func(context.Context) error
			ok, proxied bool
			takes       time.Duration
		}
		for name, steps := range map[string][]step{
			"no firewall":           {{works, true, false, 0}, {refused, false, false, 0}, {dropped, false, false, timeout}},
			"rejected until open":   {{refused, true, true, 0}, {refused, true, true, 0}, {works, true, false, 0}, {refused, false, false, 0}},
			"packets being dropped": {{dropped, false, false, timeout}, {dropped, true, true, 0}, {dropped, true, true, 0}},
		} {
			d, n := newDialer(httpproxy.Config{HTTPSProxy: "proxy.test"})
			for i, want := range steps {
				n.direct, n.requests = want.direct, make(chan *http.Request, 1)
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				began := time.Now()
				_, err := d.DialDirectFirst(ctx, node)
				cancel()
				if took := time.Since(began); (err == nil) != want.ok || (len(n.requests) > 0) != want.proxied || took != want.takes {
					t.Errorf("%s, dial %d: got %v after %v and %d requests to the proxy", name, i, err, took, len(n.requests))
				}
			}
		}
	})
}
