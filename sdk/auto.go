package sdk

import (
	"context"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/internal/wsdial"
)

// measureTimeout is the timeout of each HTTP request that measures the latency to a region.
const measureTimeout = 3 * time.Second

// measureRegions looks for a nearer region in the background. The returned function ends the search and stores the result in
// c.nearest.
func (c *Client) measureRegions(ctx context.Context, addr string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	found := make(chan string, 1)
	go func() { found <- c.findNearest(ctx, addr) }()
	return func() {
		cancel()
		c.nearest = <-found
	}
}

// findNearest measures the latency to one node in each region. It returns the nearest node's address, or "" if the client should
// stay at addr.
func (c *Client) findNearest(ctx context.Context, addr string) string {
	u, err := url.Parse(addr)
	if err != nil {
		return ""
	}
	list, _, err := c.fetchRegions(ctx, u)
	if err != nil {
		c.cfg.Log.Debug("cannot measure the regions", "addr", addr, "err", err)
		return ""
	}
	best, least := u, measureTimeout
	for _, at := range list {
		if _, rtt, err := c.fetchRegions(ctx, at); err == nil && rtt < least {
			best, least = at, rtt
		}
	}
	// A QUIC URL always has a port, and nodes serve QUIC and HTTP on one port number.
	if wsdial.Addr(best) == wsdial.Addr(u) && pathPrefix(best) == pathPrefix(u) {
		return ""
	}
	return best.String()
}

// fetchRegions queries the node at u and returns the address of one node in each region. rtt is the duration of the
// request, excluding connection setup.
func (c *Client) fetchRegions(ctx context.Context, u *url.URL) (nodes []*url.URL, rtt time.Duration, err error) {
	target := url.URL{Scheme: "https", Host: u.Host}
	if u.Scheme == "ws" {
		target.Scheme = "http"
	}
	var start time.Time
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { start = time.Now() }})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String()+pathPrefix(u)+"/discovery/v2/ping", nil)
	if err != nil {
		return nil, 0, err
	}
	client := &http.Client{Timeout: measureTimeout, Transport: &http.Transport{TLSClientConfig: c.tlsConfigFor(u)}}
	defer client.CloseIdleConnections() // also cancels an unfinished dial
	var list []struct {
		Host string
		Port uint16
		Path *string // nil if the region has the same path prefix as u
	}
	if err := doJSON(client, req, &list); err != nil {
		return nil, 0, err
	}
	rtt = time.Since(start)
	for _, r := range list {
		host, prefix := net.JoinHostPort(strings.Trim(r.Host, "[]"), strconv.Itoa(int(r.Port))), pathPrefix(u)
		if r.Path != nil {
			prefix = *r.Path
		}
		if at, err := url.Parse(u.Scheme + "://" + host + prefix); err == nil {
			nodes = append(nodes, at)
		}
	}
	return nodes, rtt, nil
}

// pathPrefix returns the escaped path under which a proxy serves the node, without a final slash.
func pathPrefix(u *url.URL) string { return strings.TrimRight(u.EscapedPath(), "/") }
