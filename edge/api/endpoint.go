package api

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/network/forwarded"
)

// endpoint is the address that clients connect to: a host, a port, whether it uses TLS, and a path prefix.
type endpoint struct {
	host      string // an IPv6 address is in brackets
	port      int    // from 1 to 65535
	transport string // "tls" for wss, or "tcp" for ws
	path      string // the escaped path prefix, such as "/edge", or ""
}

// publicEndpoint returns the endpoint in Config.PublicURL, or else the one that the client has requested.
func (a *API) publicEndpoint(r *http.Request) (*endpoint, error) {
	if a.public != nil {
		return a.public, nil
	}
	return requestedEndpoint(r)
}

// requestedEndpoint returns the scheme, host, port and path prefix that the client has used, according to the headers of a trusted proxy.
// The request itself supplies what those headers omit.
func requestedEndpoint(r *http.Request) (*endpoint, error) {
	origin := forwarded.OriginOf(r)
	secure := r.TLS != nil
	if origin.Scheme != "" {
		var ok bool
		secure, ok = secureSchemes[origin.Scheme]
		if !ok {
			return nil, badForwardedHeader("X-Forwarded-Proto or Forwarded", "https or http as the protocol")
		}
	}

	e, ok := parseHost(cmp.Or(origin.Host, r.Host), secure)
	switch {
	case !ok && origin.Host == "":
		return nil, problemHost
	case !ok:
		return nil, badForwardedHeader("X-Forwarded-Host or Forwarded", "a host with an optional port")
	}

	// Take the port from X-Forwarded-Port, but only if the forwarded host has none, because that header often names the proxy's listener.
	if _, _, err := net.SplitHostPort(origin.Host); err != nil && origin.Port != "" {
		e.port, ok = parsePort(origin.Port)
		if !ok {
			return nil, badForwardedHeader("X-Forwarded-Port", "a number from 1 to 65535")
		}
	}

	e.path, ok = forwarded.CleanPrefix(origin.Prefix)
	if !ok {
		return nil, badForwardedHeader("X-Forwarded-Prefix", fmt.Sprintf("a URL path of at most %d bytes", forwarded.MaxPrefix))
	}
	return e, nil
}

func badForwardedHeader(name, want string) error {
	return problemHost.withMessage("The proxy's %s header must have %s.", name, want)
}

var secureSchemes = map[string]bool{"https": true, "wss": true, "http": false, "ws": false}

func parsePublicURL(s string) (*endpoint, error) {
	u, err := url.Parse(s)
	switch {
	case err != nil || u.Host == "":
		return nil, fmt.Errorf("invalid public URL %q: use the form https://edge.example.com:8443", s)
	case u.User != nil:
		return nil, fmt.Errorf("invalid public URL %q: remove the user name and password", u.Redacted())
	case u.RawQuery != "" || u.Fragment != "":
		return nil, fmt.Errorf("invalid public URL %q: remove everything after the path", s)
	}

	secure, ok := secureSchemes[u.Scheme]
	if !ok {
		return nil, fmt.Errorf("invalid public URL %q: the scheme must be https, http, wss or ws", s)
	}
	e, ok := parseHost(u.Host, secure)
	if !ok {
		return nil, fmt.Errorf("invalid host or port in public URL %q: use the form https://edge.example.com:8443", s)
	}

	e.path, ok = forwarded.CleanPrefix(u.EscapedPath())
	if !ok {
		return nil, fmt.Errorf("invalid path in public URL %q: use at most %d bytes, without empty or dot segments", s, forwarded.MaxPrefix)
	}
	return e, nil
}

func parsePort(text string) (port int, ok bool) {
	n, err := strconv.ParseUint(text, 10, 16)
	return int(n), err == nil && n != 0
}

// PathPrefix returns the escaped path of Config.PublicURL without a trailing slash, or "".
func (a *API) PathPrefix() string {
	if a.public == nil {
		return ""
	}
	return a.public.path
}

// withoutPrefix removes PathPrefix from the path of r, for proxies that forward the prefix. If a prefix such as "/rooms" is also the start
// of one of the API's own routes, requests for that route stay unchanged.
func (a *API) withoutPrefix(r *http.Request) *http.Request {
	prefix := a.PathPrefix()
	if prefix == "" {
		return r
	}
	rest, ok := strings.CutPrefix(r.URL.EscapedPath(), prefix+"/")
	if _, pattern := a.mux.Handler(r); !ok || strings.Contains(pattern, " "+prefix+"/") {
		return r
	}
	r = r.Clone(r.Context())
	r.URL.RawPath = "/" + rest
	r.URL.Path, _ = url.PathUnescape(r.URL.RawPath) // EscapedPath returns only valid escapes
	return r
}

var hostNamePattern = regexp.MustCompile(`^[A-Za-z0-9.-]{1,253}$`)

// parseHost parses a host with an optional port into an endpoint, and reports whether it is valid. secure selects TLS and the default port
// 443 instead of 80. Validation is strict, because the untrusted Host header is echoed in responses.
func parseHost(hostport string, secure bool) (*endpoint, bool) {
	e := &endpoint{host: hostport, port: 80, transport: "tcp"}
	if secure {
		e.port = 443
		e.transport = "tls"
	}
	if i := strings.LastIndexByte(hostport, ':'); i >= 0 && !strings.HasSuffix(hostport, "]") {
		port, ok := parsePort(hostport[i+1:])
		if !ok {
			return nil, false
		}
		e.host = hostport[:i]
		e.port = port
	}

	if inner, ok := strings.CutPrefix(e.host, "["); ok {
		ip := net.ParseIP(strings.TrimSuffix(inner, "]"))
		return e, strings.HasSuffix(inner, "]") && ip != nil && ip.To4() == nil
	}
	return e, hostNamePattern.MatchString(e.host)
}
