package sdk

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
)

const (
	// measureTimeout is the timeout of each HTTP request that measures the latency to a region.
	measureTimeout = 3 * time.Second
	// measureGrace is how much more slowly than the node that has listed the regions a region may answer, and still be chosen as nearest.
	measureGrace = 200 * time.Millisecond
	// firstMeasureTimeout is the longest time for which the measurement delays the first join.
	firstMeasureTimeout = 2 * time.Second
	maxRegions          = 64
)

// regionFinder finds the nearest region for ClientConfig.Auto. It is safe for concurrent use.
type regionFinder struct {
	dialer *dial.Dialer // for its TLS configuration
	log    *slog.Logger
	known  regionList // all regions that any node has listed; the nearerFinder also probes them
}

// findFirstNode asks the configured addresses for the regions in staggered attempts, and returns the address of the nearest region for the
// first join, so that a new room starts in the client's region. It returns "" if no address lists the regions within firstMeasureTimeout.
func (r *regionFinder) findFirstNode(ctx context.Context, configured []string) string {
	ctx, cancel := context.WithTimeout(ctx, firstMeasureTimeout)
	defer cancel()
	for addrs := configured; len(addrs) > 0 && ctx.Err() == nil; addrs = addrs[1:] {
		addr, ok := dial.Staggered(ctx, addrs, r.nearestFrom, func(string) {})
		if ok {
			return addr
		}
	}
	return ""
}

// findNearest measures the regions that the node at addr lists, and returns the address of a node in the nearest one. It returns "" if that
// is addr itself or the measurement fails, so that the client stays.
func (r *regionFinder) findNearest(ctx context.Context, addr string) string {
	nearest, ok := r.nearestFrom(ctx, addr)
	if ok && nearest != addr {
		return nearest
	}
	return ""
}

// nearestFrom asks the node at addr for the regions, adds them to the known ones, probes them all, and returns the address of the one that
// answers first. It returns addr if that is the node's own region, or if no region answers about as fast as addr did. ok is false if the
// node does not list the regions.
func (r *regionFinder) nearestFrom(ctx context.Context, addr string) (nearest string, ok bool) {
	u, err := url.Parse(addr)
	if err != nil {
		return "", false
	}

	began := time.Now()
	list, err := r.fetchRegions(ctx, u)
	if err != nil {
		r.log.Debug("cannot measure the regions", "addr", addr, "err", err)
		return "", false
	}
	r.known.add(list)

	ctx, cancel := context.WithTimeout(ctx, time.Since(began)+measureGrace)
	defer cancel()
	answered := make(chan *url.URL, len(list))
	var probes sync.WaitGroup
	for _, at := range list {
		probes.Go(func() {
			if _, err := r.fetchRegions(ctx, at); err == nil {
				answered <- at
				cancel()
			}
		})
	}
	probes.Wait()
	close(answered)

	best := cmp.Or(<-answered, u)
	// Keep the caller's address if the fastest region is the node that was asked. Comparing host, port and path suffices, because a QUIC
	// URL always has a port, and nodes serve QUIC and HTTP on one port number.
	if websocket.Addr(best) == websocket.Addr(u) && pathPrefix(best) == pathPrefix(u) {
		return addr, true
	}
	return best.String(), true
}

// regionList holds the addresses of up to maxRegions regions that a client has learned of, and drops those listed longest ago. It keeps
// those that a later list omits, because a node is missing from the list while it restarts. It is safe for concurrent use.
type regionList struct {
	mu    sync.Mutex
	addrs []string // at most maxRegions different URLs, the most recently listed last; guarded by mu
}

func (r *regionList) add(urls []*url.URL) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, u := range urls {
		r.addrs = append(slices.DeleteFunc(r.addrs, func(known string) bool { return known == u.String() }), u.String())
	}
	r.addrs = r.addrs[max(len(r.addrs)-maxRegions, 0):]
}

func (r *regionList) list() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.addrs)
}

// fetchRegions gets the list of regions from /discovery/v2/ping of the node at u, within measureTimeout. It returns the URL of one node in
// each region, with u's scheme and, unless the region names its own, u's path prefix.
func (r *regionFinder) fetchRegions(ctx context.Context, u *url.URL) (nodes []*url.URL, err error) {
	transport := &http.Transport{DialContext: fakenet.Dialer(0).DialContext, TLSClientConfig: r.dialer.TLSFor(u)}
	client := &http.Client{Timeout: measureTimeout, Transport: transport}
	defer client.CloseIdleConnections() // also cancels an unfinished dial

	var list []struct {
		Host string
		Port uint16
		Path *string // nil if the region has the same path prefix as u
	}
	_, err = timedGet(ctx, client, u, "/discovery/v2/ping", &list)
	if err != nil {
		return nil, err
	}

	for _, region := range list {
		host := net.JoinHostPort(strings.Trim(region.Host, "[]"), strconv.Itoa(int(region.Port)))
		prefix := pathPrefix(u)
		if region.Path != nil {
			prefix = *region.Path
		}
		if at, err := url.Parse(u.Scheme + "://" + host + prefix); err == nil {
			nodes = append(nodes, at)
		}
	}
	return nodes, nil
}

// pathPrefix returns the escaped path under which a proxy serves the node, without a final slash.
func pathPrefix(u *url.URL) string { return strings.TrimRight(u.EscapedPath(), "/") }
