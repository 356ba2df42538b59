package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// flushInterval is how long a part of a response with a known length may wait for more. Other responses never wait.
	flushInterval = 10 * time.Millisecond
	// hungServerWait is how long a request waits for its room to leave a server that hangs, before it tries that server.
	hungServerWait = 2 * probeTimeout
)

// quietLog replaces the proxy's log, which has a line for each response that breaks off.
var quietLog = log.New(io.Discard, "", 0)

// copyBuffers is an httputil.BufferPool.
type copyBuffers struct{ pool sync.Pool }

const copyBufferSize = 32 << 10

func (b *copyBuffers) Put(buffer []byte) { b.pool.Put((*[copyBufferSize]byte)(buffer)) }

func (b *copyBuffers) Get() []byte {
	if buffer, ok := b.pool.Get().(*[copyBufferSize]byte); ok {
		return buffer[:]
	}
	return make([]byte, copyBufferSize)
}

// exchange passes one HTTP request to the server, outside the room's order.
type exchange struct {
	agent   *Agent
	room    *sdk.Room
	caller  sdk.Caller
	paths   *pathMap
	leaving <-chan struct{} // closed when the room begins to move
	upload  *upload         // nil unless the body is streamed

	answered bool
	counted  bool     // in serverHealth.requests
	upgrades []string // the header Upgrade of the response, which the proxy removes
	roomTTL  time.Duration
}

func (a *Agent) request(room *sdk.Room, w http.ResponseWriter, req *http.Request, caller sdk.Caller) {
	use := useOf(room)
	use.begin()
	server, err := a.serverURL(room)
	if err == nil {
		err = a.checkRequest(room, server, req)
	}
	if err != nil {
		respondWithFailure(w, err)
		use.end(rejectedRoomTTL)
		return
	}
	x := &exchange{agent: a, room: room, caller: caller, paths: a.mapPaths(server, req), leaving: use.leaving.Next(), roomTTL: rejectedRoomTTL}
	sdk.Detach(req, x)
}

func (x *exchange) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	defer x.setCounted(false)
	defer func() {
		if useOf(x.room).end(x.roomTTL); x.answered {
			x.agent.server.disconnected(shortGrace)
		}
	}()
	if isUpload(req) {
		x.upload = &upload{body: req.Body, watch: x.agent.hang, began: time.Now()}
		defer x.upload.end()
	}
	proxy := httputil.ReverseProxy{
		Rewrite: x.rewrite, Transport: x, FlushInterval: flushInterval, BufferPool: &x.agent.buffers, ErrorLog: quietLog,
		ModifyResponse: func(response *http.Response) error {
			x.paths.rewriteLocation(response.Header)
			if response.StatusCode == http.StatusUpgradeRequired {
				response.Header["Upgrade"] = x.upgrades
			}
			w.Header()["Content-Type"] = nil // prevents a guess
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			if errors.Is(err, sdk.ErrUnhandled) {
				panic(sdk.ErrUnhandled)
			} else if req.Method == http.MethodGet && req.Header.Get("Accept") == "text/event-stream" {
				panic(http.ErrAbortHandler) // the node then closes the connection, after which an EventSource returns
			}
			respondWithFailure(w, err)
		},
	}
	if !isReadOnly(req) { // a room that leaves would wait for the response
		ctx, cancel := context.WithCancel(req.Context())
		defer cancel()
		defer context.AfterFunc(x.room.Context(), func() {
			if x.agent.server.hangs() {
				cancel()
			}
		})()
		req = req.WithContext(ctx)
	}
	proxy.ServeHTTP(w, req)
}

func respondWithFailure(w http.ResponseWriter, err error) {
	failure, ok := errors.AsType[*sdk.CloseError](err)
	if !ok {
		failure = errServerDropped
	}
	http.Error(w, failure.Reason, statusOf(failure))
}

func (x *exchange) rewrite(r *httputil.ProxyRequest) {
	r.Out.URL = x.paths.toServer(sdk.RequestTarget(r.In))
	r.Out.URL.Scheme = strings.Replace(r.Out.URL.Scheme, "ws", "http", 1)
	if r.In.GetBody != nil {
		r.Out.Body = r.In.Body // without the proxy's wrapper, the transport sends head and body in one write
	}
	r.Out.Trailer = r.In.Trailer // a copy would miss the values, which follow the body
	header := r.Out.Header
	for name, values := range r.In.Header {
		switch {
		case strings.HasPrefix(name, "X-Forwarded-"): // the node vouches for them, and the proxy has removed them
			header[name] = values
		case strings.HasSuffix(name, "Idempotency-Key"): // the transport would repeat the request, but the server may ignore the key
			header[strings.ToLower(name)] = values
			delete(header, name)
		}
	}
	describeCaller(header, x.room, x.caller.User, x.caller.Info, sdk.RequestFlags(r.In))
}

// RoundTrip waits for a server that is down. It repeats only a request that has not reached the server, and GET and HEAD
// without a streamed body.
func (x *exchange) RoundTrip(req *http.Request) (*http.Response, error) {
	a, ctx, start := x.agent, req.Context(), time.Now()
	for delay := minRetryDelay; ; delay = min(2*delay, maxRetryDelay) {
		recovery := a.server.recovered.Next()
		if a.server.hangs() && x.leavesSoon(ctx, recovery) {
			return nil, sdk.ErrUnhandled
		}
		x.setCounted(!isLongPoll(req))
		response, err := x.attempt(req)
		x.setCounted(x.counted && err == nil && !isEndless(req, response))
		if err == nil {
			a.server.responded()
			x.upgrades = response.Header["Upgrade"]
			x.answered, x.roomTTL = true, x.roomTTLAfter(req, response.StatusCode)
			return response, nil
		}
		if ctx.Err() != nil { // the server may still handle the request
			x.roomTTL = doubtfulRoomTTL
			return nil, err
		}
		a.warn("an HTTP request has failed; check that the server is running at the agent's URL", withoutResponse(err))
		if !isUnreached(err) && a.server.isRunning(ctx) {
			return nil, err
		}
		a.server.dialed(err)
		if !isUnreached(err) && (!isReadOnly(req) || x.upload != nil) {
			return nil, err
		}
		if time.Since(start) >= a.cfg.ServerWait {
			return nil, errServerUnreachable
		}
		if awaitRetry(ctx, delay, recovery); chans.IsClosed(x.leaving) || chans.IsClosed(a.stopping) {
			return nil, sdk.ErrUnhandled
		}
		if req.GetBody != nil {
			req = req.Clone(ctx)
			req.Body, _ = req.GetBody() // the body is in memory
		}
	}
}

// setCounted states whether a server that stops listening keeps its rooms for this request.
func (x *exchange) setCounted(counted bool) {
	switch {
	case counted && !x.counted:
		x.agent.server.requests.Add(1)
	case !counted && x.counted:
		x.agent.server.requests.Add(-1)
	}
	x.counted = counted
}

func isLongPoll(req *http.Request) bool {
	return req.Method == http.MethodGet && wire.IsLongPoll("?"+req.URL.RawQuery)
}

func isEndless(req *http.Request, response *http.Response) bool {
	return req.Method == http.MethodGet && wire.IsEndless(response.Header.Get("Content-Type"))
}

// attempt sends the request once, under the hang watch.
func (x *exchange) attempt(req *http.Request) (*http.Response, error) {
	a := x.agent
	if x.upload != nil {
		return x.upload.roundTrip(a.transport, req)
	}
	a.hang.beginWait()
	response, err := a.transport.RoundTrip(req)
	a.hang.endWait(err == nil)
	if err == nil {
		a.hang.watchResponse(response)
	}
	return response, err
}

// leavesSoon waits for the room to move. A request that has reached a hung server could not be repeated.
func (x *exchange) leavesSoon(ctx context.Context, recovery <-chan struct{}) bool {
	select {
	case <-x.leaving:
		return true
	case <-x.agent.stopping:
		return true
	case <-recovery:
	case <-ctx.Done():
	case <-time.After(hungServerWait):
	}
	return false
}

// withoutResponse returns an error for the log. The parser's errors quote the response, which may hold cookies.
func withoutResponse(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op
	} else if invalid, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return invalid
	}
	return errServerDropped
}

// roomTTLAfter returns how long a request keeps its room. Many servers show anyone a page, or redirect to their login.
func (x *exchange) roomTTLAfter(req *http.Request, status int) time.Duration {
	hasChanged := !isReadOnly(req) && req.Method != http.MethodOptions && (status < http.StatusMultipleChoices || status == http.StatusSeeOther)
	switch {
	case status >= http.StatusBadRequest:
		return rejectedRoomTTL
	case x.caller.Anonymous && !hasChanged:
		return doubtfulRoomTTL
	}
	return emptyRoomTTL
}

func isReadOnly(req *http.Request) bool {
	return req.Method == http.MethodGet || req.Method == http.MethodHead
}
