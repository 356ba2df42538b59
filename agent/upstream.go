package agent

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/sdk"
)

// upstream is one server, with its URL, its HTTP transport and the watches of its health. It is the server of all rooms, or one run of a
// room's process.
type upstream struct {
	url       string          // like Config.ServerURL
	host      string          // of url, with its port if it has one
	health    *serverHealth   // whether it is down
	hang      *hangWatch      // whether it has stopped answering
	transport *http.Transport // for requests; WebSockets and probes do not use it
	mismatch  mismatchSearch  // whether it speaks another protocol
	warmUp    warmUp          // whether its 503 means that it is still loading

	isOutOfMemory atomic.Bool // set when a room's process has ended for that reason
}

// newUpstream returns the upstream for a URL, which it takes both as text and parsed, with a new transport and watches that do not run
// yet. onHealth gets each change of the health, and onHang each result of the hang watch.
func newUpstream(text string, u *url.URL, onHealth, onHang func(sdk.Health)) *upstream {
	addr := websocket.Addr(&url.URL{Scheme: webSocketScheme(u.Scheme), Host: u.Host})
	s := &upstream{url: text, host: u.Host, health: newServerHealth(addr, onHealth), transport: newTransport()}
	s.hang = newHangWatch(s.reacts, onHang)
	s.mismatch.server = s
	return s
}

// watch runs the checks that detect a server that is down or hangs, until ctx ends. It then closes the idle HTTP connections.
func (s *upstream) watch(ctx context.Context) {
	defer s.transport.CloseIdleConnections()
	var watches sync.WaitGroup
	watches.Go(func() { s.health.run(ctx) })
	watches.Go(func() { s.hang.run(ctx) })
	watches.Wait()
}
