// Package outbound opens a backend's connections, directly or through the HTTP proxy that the environment names.
// sdk/js/backend/network/outbound.js has the same rules. No error contains the proxy's credentials. Goroutines end with their dial.
package outbound

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpproxy"
)

const (
	// maxResponse limits the head of a proxy's response, in bytes.
	maxResponse = 16 << 10
	// slowFailure is the duration from which a failed direct dial counts as slow. Later calls of DialDirectFirst then try the proxy at the
	// same time, instead of waiting for the direct dial to fail.
	slowFailure = 250 * time.Millisecond
)

// Dialer opens TCP connections, directly or through the HTTP proxy that its environment names. It is safe for concurrent use.
type Dialer struct {
	// Direct opens a TCP connection, to a proxy or to the destination.
	Direct func(ctx context.Context, addr string) (net.Conn, error)
	// Env has the values of the environment variables HTTP_PROXY, HTTPS_PROXY and NO_PROXY.
	Env httpproxy.Config
	// TLS has the root certificates that verify a proxy with the scheme https. Only its RootCAs are used.
	TLS *tls.Config

	directWorks atomic.Bool // a direct dial of DialDirectFirst has succeeded
	failsSlowly atomic.Bool // a direct dial has failed only after slowFailure, as behind a firewall that drops packets
}

// Dial connects to addr through the proxy if one applies, and otherwise directly. secure says whether the caller will use TLS, and so
// selects HTTPS_PROXY instead of HTTP_PROXY.
func (d *Dialer) Dial(ctx context.Context, addr string, secure bool) (net.Conn, error) {
	if variable, value := d.setting(addr, secure); value != "" {
		return d.throughProxy(ctx, addr, variable, value)
	}
	return d.Direct(ctx, addr)
}

// DialDirectFirst connects to addr for TLS, and tries the proxy of HTTPS_PROXY, if one applies, only if the direct dial fails. Once a
// direct dial has failed slowly, later calls try both at once, and prefer the direct connection. Once a direct dial has succeeded, later
// calls never try the proxy, so that a node's outage costs no further time.
func (d *Dialer) DialDirectFirst(ctx context.Context, addr string) (net.Conn, error) {
	variable, value := d.setting(addr, true)
	if value == "" || d.directWorks.Load() {
		return d.Direct(ctx, addr)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var direct net.Conn
	var directErr error
	began := time.Now()
	ended := make(chan struct{})
	wait := !d.failsSlowly.Load()
	go func() {
		defer close(ended)
		if direct, directErr = d.Direct(ctx, addr); directErr == nil {
			d.directWorks.Store(true)
			cancel()
		} else if time.Since(began) >= slowFailure {
			d.failsSlowly.Store(true)
		}
	}()

	if wait {
		// A successful direct dial cancels ctx, so this returns after a success as well as after the caller's cancellation.
		if <-ended; ctx.Err() != nil {
			return direct, directErr
		}
	}

	proxied, err := d.throughProxy(ctx, addr, variable, value)
	if err == nil {
		cancel()
	}

	switch <-ended; {
	case directErr == nil && err == nil:
		_ = proxied.Close()
		return direct, nil
	case directErr == nil:
		return direct, nil
	case err != nil:
		return nil, fmt.Errorf("%w; then %w", directErr, err)
	}
	return proxied, nil
}

// setting returns the name and the value of the variable with the proxy for addr: HTTPS_PROXY if secure is set, or else HTTP_PROXY. The
// value is empty if that variable is unset, or if addr is on loopback or listed in NO_PROXY.
func (d *Dialer) setting(addr string, secure bool) (variable, value string) {
	if bypassesProxy(&url.URL{Scheme: "http", Host: strings.ToLower(addr)}, d.Env.NoProxy) {
		return "", ""
	}
	if secure {
		return "HTTPS_PROXY", strings.TrimSpace(d.Env.HTTPSProxy)
	}
	return "HTTP_PROXY", strings.TrimSpace(d.Env.HTTPProxy)
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

func (d *Dialer) throughProxy(ctx context.Context, addr, variable, value string) (net.Conn, error) {
	if !strings.Contains(value, "://") {
		value = "http://" + value
	}
	// Parse the proxy's URL, and refuse it if it has an @ after the host. That @ is part of an unescaped password, whose beginning would
	// pass for the host and the port.
	proxy, err := url.Parse(value)
	isProxyURL := err == nil && defaultPorts[proxy.Scheme] != "" && proxy.Hostname() != ""
	if !isProxyURL || strings.Contains(proxy.Path+proxy.RawQuery+proxy.Fragment, "@") {
		return nil, fmt.Errorf("invalid %s: use http://HOST:PORT or https://HOST:PORT, with a percent-encoded USER:PASSWORD@ if needed", variable)
	}

	at := net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), defaultPorts[proxy.Scheme]))
	nc, err := d.Direct(ctx, at)
	if err == nil {
		nc, err = d.connect(ctx, nc, proxy, addr)
	}
	if err != nil {
		return nil, fmt.Errorf("connect through the proxy %s (%s): %w", at, variable, err)
	}
	return nc, nil
}

// connect sends a CONNECT request for addr to the proxy on raw, over TLS if its scheme is https, and returns the resulting connection. On
// failure, or if ctx ends first, it closes raw.
func (d *Dialer) connect(ctx context.Context, raw net.Conn, proxy *url.URL, addr string) (net.Conn, error) {
	nc := raw
	if proxy.Scheme == "https" { // the first write performs the handshake
		nc = tls.Client(raw, &tls.Config{ServerName: proxy.Hostname(), RootCAs: cmp.Or(d.TLS, new(tls.Config)).RootCAs})
	}

	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	err := exchange(nc, proxy.User, addr)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	return nc, nil
}

// exchange sends the CONNECT request, with any proxy credentials, and reads the response. For any status but 2xx, it returns an error
// that explains it. Its buffered reader loses no byte after the response, because a node never speaks first.
func exchange(nc net.Conn, user *url.Userinfo, addr string) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: addr}, Host: addr, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := request.Write(nc); err != nil {
		return err
	}

	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(nc, maxResponse)), request) //nolint:bodyclose // the body is nc
	if err != nil {
		return err
	}
	switch status := response.StatusCode; {
	case status/100 == 2:
		return nil
	case status == http.StatusProxyAuthRequired, status == http.StatusUnauthorized: // tinyproxy answers a wrong password with 401
		return fmt.Errorf("it wants valid credentials (HTTP %d); check USER:PASSWORD@ in its URL", status)
	case status == http.StatusForbidden:
		return fmt.Errorf("it forbids connections to %s (HTTP 403); allow that host and port there, or add the host to NO_PROXY", addr)
	default:
		return fmt.Errorf("it did not reach %s (HTTP %d)", addr, status)
	}
}
