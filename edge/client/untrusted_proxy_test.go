package client

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

// Rule web.15: A proxy outside `--proxy-from` causes a warning. The Helm chart trusts only the proxies that its values
// name.
func TestUntrustedForwardedAddressCausesOneWarning(t *testing.T) {
	request := func(w *fixture, header string) {
		c := w.DialRaw(w.HTTP)
		_, _ = fmt.Fprintf(c, plainRequest, header)
		_, _ = io.ReadAll(c)
	}
	upgrade := func(w *fixture, header string) { w.joinD(header) }
	for _, send := range []func(*fixture, string){request, upgrade} {
		for _, header := range []string{"X-Forwarded-For: 198.51.100.7\r\n", "Forwarded: for=198.51.100.7\r\n"} {
			trusting := newFixture(t, withLoadBalancer, withAddressEcho, func(c *Config, _ *Deps, _ *fakeRouter) { c.ProxyHTTP = false })
			send(trusting, header)
			w := newFixture(t, withAddressEcho)
			send(w, "")
			if log := trusting.Log.String() + w.Log.String(); strings.Contains(log, "--proxy-from") {
				t.Errorf("a warning without a cause: %s", log)
			}
			send(w, header)
			send(w, header)
			if log := w.Log.String(); strings.Count(log, "outside --proxy-from") != 1 || !strings.Contains(log, "127.0.0.1") || strings.Contains(log, "198.51") {
				t.Errorf("want one warning with the peer and without the value of %q, got: %s", header, log)
			}
		}
	}
}
