//go:build e2e

package real

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

const probeTimeout = 20 * time.Second

// probeClient sends probes to one address, over TLS and with one major version of HTTP. It reuses its connections.
type probeClient struct {
	server  *probeServer
	roots   *x509.CertPool
	version int
	token   string

	at                entrance
	asClient, asProxy *http.Transport
}

// to returns a copy of c that connects to addr.
func (c probeClient) to(t *testing.T, addr string, at entrance) probeClient {
	config := &tls.Config{RootCAs: c.roots, ServerName: at.host, NextProtos: []string{"http/1.1"}}
	if c.version == 2 {
		config.NextProtos = []string{"h2", "http/1.1"}
	}
	from := func(ip string) *http.Transport {
		dialer := tls.Dialer{Config: config, NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}}
		transport := &http.Transport{
			ForceAttemptHTTP2: true, DisableCompression: true, ExpectContinueTimeout: 2 * probeTimeout,
			DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) },
		}
		t.Cleanup(transport.CloseIdleConnections)
		return transport
	}
	c.at, c.asClient, c.asProxy = at, from("127.0.0.1"), from(trustedProxyIP)
	return c
}

// observe sends a probe, and returns what both ends have seen.
func (c probeClient) observe(t *testing.T, p probe) observation {
	ctx, cancel := context.WithTimeout(t.Context(), probeTimeout)
	defer cancel()
	v, seen, send := c.server.newVisit(p), observation{}, c.send
	if p.raw != "" {
		send = c.sendRaw
	}
	response, err := send(httptrace.WithClientTrace(ctx, traceInterim(seen)), v)
	if err != nil {
		t.Fatalf("send the request (%s): %v", cmp.Or(c.at.name, "without nodes"), err)
	}
	defer response.Body.Close()
	if response.ProtoMajor != c.version {
		t.Errorf("the response uses %s", response.Proto)
	}
	seen.addResponse(response, v)
	harness.Check(t, ctx.Err())
	if len(v.seen) > 0 {
		maps.Copy(seen, <-v.seen)
	} else if response.StatusCode >= http.StatusBadRequest {
		return observation{statusKey: seen[statusKey]} // each program has its own error pages
	}
	for key, value := range seen {
		seen[key] = strings.ReplaceAll(value, c.token, "{token}")
	}
	return seen
}

func traceInterim(seen observation) *httptrace.ClientTrace {
	return &httptrace.ClientTrace{Got1xxResponse: func(status int, header textproto.MIMEHeader) error {
		if status == http.StatusContinue { // a proxy may send both its own and the server's
			seen["response 100 continue"] = "sent"
		} else {
			seen["response interim"] += fmt.Sprintln(status, header["Link"])
		}
		return nil
	}}
}

func (o observation) addResponse(response *http.Response, v *visit) {
	o[statusKey] = strconv.Itoa(response.StatusCode)
	o.addHeaders("response", response.Header)
	o["response Trailer"] = strings.Join(slices.Sorted(maps.Keys(response.Trailer)), ", ")
	first, firstErr := io.ReadAll(io.LimitReader(response.Body, 1))
	close(v.reading)
	body, err := digest(io.MultiReader(bytes.NewReader(first), response.Body))
	if firstErr != nil || err != nil {
		body = "aborted"
	}
	o["response body"], o["response trailers"] = body, headerText(response.Trailer)
}

// target returns the probe's path and query, with the room and the token that the entrance needs.
func (c probeClient) target(p probe) string {
	target := c.at.prefix + cmp.Or(p.target, "/page")
	switch {
	case !c.at.needsToken || p.noToken:
		return strings.ReplaceAll(target, "{token}", c.token)
	case strings.Contains(target, "?"):
		return target + "&token=" + c.token
	}
	return target + "?token=" + c.token
}

func (c probeClient) send(ctx context.Context, v *visit) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, v.method, "https://"+c.at.host+c.target(v.probe), v.body())
	if err != nil {
		return nil, err
	}
	if !strings.HasPrefix(request.URL.RawPath, "//") {
		request.URL.Opaque = request.URL.RawPath // or net/url would escape it anew
	}
	request.Header = parseHeader(strings.ReplaceAll(v.header, "{token}", c.token))
	request.Header.Set(visitHeader, v.id)
	if v.chunked {
		request.Trailer = parseHeader(v.trailer)
	} else {
		request.ContentLength = v.size
	}
	if v.fromProxy {
		return c.asProxy.RoundTrip(request)
	}
	return c.asClient.RoundTrip(request)
}

// sendRaw uses a connection of its own, which lasts until ctx ends.
func (c probeClient) sendRaw(ctx context.Context, v *visit) (*http.Response, error) {
	conn, err := c.asClient.DialTLSContext(ctx, "", "")
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	responses := bufio.NewReader(conn)
	exchange := func(text string, p probe, id string) (*http.Response, error) {
		fill := strings.NewReplacer("{target}", c.target(p), "{host}", c.at.host, "{visit}", visitHeader+": "+id)
		_, _ = io.WriteString(conn, fill.Replace(text)) // a server may refuse the request before its end
		return http.ReadResponse(responses, nil)
	}
	if v.reused {
		first, err := exchange(rawGet+"\r\n", probe{}, "none")
		if err != nil {
			return nil, err
		}
		first.Body.Close() // reads the rest
	}
	return exchange(v.raw, v.probe, v.id)
}

func (p probe) body() io.Reader {
	switch {
	case p.size == 0:
		return nil
	case p.answersEarly:
		return slowReader{noise(p.size)}
	}
	return noise(p.size)
}

// slowReader needs longer than probeTimeout for a largeBody.
type slowReader struct{ io.Reader }

func (r slowReader) Read(p []byte) (int, error) {
	time.Sleep(20 * time.Millisecond) // limits the upload's rate
	return r.Reader.Read(p[:min(len(p), 8<<10)])
}
