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

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// flushInterval is how long the proxy may buffer a part of a response with a known length, before it flushes that part to the client.
	// Other responses are flushed at once.
	flushInterval = 10 * time.Millisecond
	// hungServerWait is how long a request waits for its room to leave a server that hangs, before it tries that server.
	hungServerWait = 2 * probeTimeout
)

// quietLog is a logger that discards everything. The reverse proxy gets it, because it logs a line for each response that breaks off.
var quietLog = log.New(io.Discard, "", 0)

// copyBuffers is the httputil.BufferPool of reusable buffers through which the reverse proxy copies response bodies.
type copyBuffers struct{ pool sync.Pool }

const copyBufferSize = 32 << 10

func (b *copyBuffers) Put(buffer []byte) { b.pool.Put((*[copyBufferSize]byte)(buffer)) }

func (b *copyBuffers) Get() []byte {
	if buffer, ok := b.pool.Get().(*[copyBufferSize]byte); ok {
		return buffer[:]
	}
	return make([]byte, copyBufferSize)
}

// exchange passes one HTTP request to the server through a reverse proxy, with retries while the server is down. It runs concurrently
// with the room's handlers, and the request's goroutine owns it.
type exchange struct {
	agent      *Agent
	room       *sdk.Room
	roomServer roomServer      // the result of servers.enter
	server     *upstream       // what roomServer has last found; nil before that
	caller     sdk.Caller      // as the node has identified it
	paths      *pathMap        // translates the request's URL, and a redirect
	leaving    <-chan struct{} // closed when the room begins to move
	upload     *upload         // nil unless the body is streamed

	answered bool          // the server has responded, so the exchange counts as one of its open connections
	wasRead  bool          // the room's process has read the request, and has not answered
	counted  bool          // in serverHealth.requests
	upgrades []string      // the header Upgrade of the response, which the proxy removes
	roomTTL  time.Duration // how long the request keeps its room; rejectedRoomTTL until the server shows otherwise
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

	x := &exchange{
		agent: a, room: room, caller: caller, paths: a.mapPaths(server, req), leaving: use.leaving.Next(), roomTTL: rejectedRoomTTL,
	}
	x.roomServer, err = a.servers.enter(room, caller.User, caller.Addr, sdk.RequestFlags(req))
	if err != nil {
		a.refuseRequest(room, w, req, err)
		return
	}
	sdk.Detach(req, x)
}

// refuseRequest answers a request that gets no process with an HTTP error, and ends its use of the room. If the room can be released to
// another agent instead, it leaves the request unhandled, so that it follows the room.
func (a *Agent) refuseRequest(room *sdk.Room, w http.ResponseWriter, req *http.Request, err error) {
	defer useOf(room).endRefused()
	released := a.servers.sendElsewhere(room, err)
	if released {
		sdk.Detach(req, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(sdk.ErrUnhandled) }))
		return
	}
	setRetryAfter(w.Header(), err)
	respondWithFailure(w, err)
}

func (x *exchange) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	defer x.setCounted(false)
	defer func() {
		x.roomServer.leave(useOf(x.room), x.roomTTL)
		if x.answered {
			x.server.health.disconnected(shortGrace)
		}
	}()

	if isUpload(req) {
		x.upload = &upload{body: req.Body, began: time.Now()}
		defer x.upload.end()
	}

	proxy := httputil.ReverseProxy{
		Rewrite: x.rewrite, Transport: x, FlushInterval: flushInterval, BufferPool: &x.agent.buffers, ErrorLog: quietLog,
		ModifyResponse: func(response *http.Response) error {
			x.paths.rewriteLocation(response.Header)
			if response.StatusCode == http.StatusUpgradeRequired {
				response.Header["Upgrade"] = x.upgrades
			}
			w.Header()["Content-Type"] = nil // prevents content sniffing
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
		ctx, cancel := context.WithCancelCause(req.Context())
		defer cancel(nil)
		defer context.AfterFunc(x.room.Context(), func() {
			if x.agent.servers.hangs() {
				cancel(errServerHung)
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

// RoundTrip sends the request and returns the server's response. It retries with backoff while the server warms up, and for up to
// Config.ServerWait while it is down. It repeats only a request that has not reached the server, or a GET or HEAD without a streamed body.
// A request that a room's process has read never goes to the next process. If the room moves or the agent stops during a wait, RoundTrip
// returns sdk.ErrUnhandled.
func (x *exchange) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	start := time.Now()
	for delay := minRetryDelay; ; delay = backoff.Next(delay, minRetryDelay, maxRetryDelay) {
		isNew, err := x.findServer(req)
		if err != nil {
			return nil, err
		}
		if isNew {
			start = time.Now()
		}

		recovery := x.server.health.recovered.Next()
		if x.server.health.hangs() && x.leavesSoon(ctx, recovery) {
			return nil, sdk.ErrUnhandled
		}

		attempt := x.attempt
		if x.server.warmUp.lasts() {
			attempt = x.attemptWhileWarming
		}
		// A server that stops listening keeps its rooms for a while to finish the counted requests. Long polls and endless responses
		// are not worth that wait.
		x.setCounted(!isLongPoll(req))
		response, err := attempt(req)
		x.setCounted(x.counted && err == nil && !isEndless(req, response))
		if err == nil {
			x.server.health.responded()
			x.agent.warnOfStatus(ctx, x.server, response.StatusCode)
			x.upgrades = response.Header["Upgrade"]
			x.answered = true
			x.roomTTL = x.roomTTLAfter(req, response.StatusCode)
			return response, nil
		}

		if final := x.handleFailure(req, err, start); final != nil {
			return nil, final
		}

		awaitRetry(ctx, delay, recovery)
		if chans.IsClosed(x.leaving) || chans.IsClosed(x.agent.stopping) {
			return nil, sdk.ErrUnhandled
		}
		if req.GetBody != nil {
			req = req.Clone(ctx)
			req.Body, _ = req.GetBody() // the body is in memory
		}
	}
}

// handleFailure decides what follows a failed attempt of a request. It returns nil for another attempt, and otherwise the request's final
// error, such as errServerUnreachable once Config.ServerWait has passed since start. Unless the request was canceled or the server warms
// up, it logs the failure. If the server no longer runs, it also updates the server's health.
func (x *exchange) handleFailure(req *http.Request, err error, start time.Time) error {
	ctx := req.Context()
	if ctx.Err() != nil { // the server may still handle the request
		x.roomTTL = doubtfulRoomTTL
		x.server.hang.limit.noteCanceled(ctx, time.Since(start))
		return context.Cause(ctx)
	}
	if errors.Is(err, errWarmingUp) {
		return nil
	}

	if x.server.hang.gaveUp.Load() && !isUnreached(err) { // the agent ends a room's process that hangs
		err = errServerHung
	}
	x.agent.warnOfFailure(ctx, x.server, "an HTTP request has failed; check that the server is running at the agent's URL", withoutResponse(err))
	if !isUnreached(err) && x.server.health.isRunning(ctx) {
		return err
	}

	x.server.health.dialed(err)
	if !isUnreached(err) && (!isReadOnly(req) || x.upload != nil) {
		return err
	}
	if time.Since(start) >= x.agent.cfg.ServerWait {
		return errServerUnreachable
	}
	return nil
}

// findServer sets x.server to the room's current server, and may wait for a process to listen. If that process is new to the exchange, it
// points req, which is the proxy's own copy, at the process, and returns true. It returns sdk.ErrUnhandled if the room leaves meanwhile.
func (x *exchange) findServer(req *http.Request) (isNew bool, err error) {
	server, isNew, err := x.roomServer.find(req.Context(), x.server, x.wasRead)
	if err != nil && x.room.Context().Err() != nil || errors.Is(err, errRoomLeaves) {
		return false, sdk.ErrUnhandled
	}
	if err != nil {
		return false, err
	}

	x.server = server
	if isNew {
		x.paths.server.Host = server.host
		req.URL.Host = server.host
	}
	return isNew, nil
}

// setCounted adds the request to the server's count of open requests, or takes it out, unless it is in that state already. A server that
// stops listening keeps its rooms for a limited time while it has such requests.
func (x *exchange) setCounted(counted bool) {
	switch {
	case counted && !x.counted:
		x.server.health.requests.Add(1)
	case !counted && x.counted:
		x.server.health.requests.Add(-1)
	}
	x.counted = counted
}

func isLongPoll(req *http.Request) bool {
	return req.Method == http.MethodGet && wire.IsLongPoll("?"+req.URL.RawQuery)
}

func isEndless(req *http.Request, response *http.Response) bool {
	return req.Method == http.MethodGet && wire.IsEndless(response.Header.Get("Content-Type"))
}

// attempt sends the request to the server once, and lets the hang watch observe the wait and the response's body.
func (x *exchange) attempt(req *http.Request) (*http.Response, error) {
	s := x.server
	defer s.hang.limit.beginRequest()()
	if x.upload != nil {
		x.upload.setWatch(s.hang)
		return x.upload.roundTrip(s.transport, req)
	}

	roundTrip := s.roundTrip
	if x.agent.cfg.Process != nil {
		roundTrip = x.roundTripWithReceipt
	}
	response, err := roundTrip(req)
	if err == nil {
		s.hang.watchResponse(response)
	}
	return response, err
}

// roundTrip sends a request to the server, and tells the hang watch meanwhile that the server owes a response. A long poll is sent
// without that notice, because a healthy server leaves it unanswered.
func (s *upstream) roundTrip(req *http.Request) (*http.Response, error) {
	if isLongPoll(req) && req.URL.Query().Has("sid") { // without a session, it is the handshake, which is answered at once
		response, err := s.transport.RoundTrip(req)
		if err == nil {
			s.hang.noteAnswer()
		}
		return response, err
	}
	s.hang.beginWait()
	response, err := s.transport.RoundTrip(req)
	s.hang.endWait(err == nil || isTurnedAway(req.Context(), err))
	return response, err
}

// leavesSoon waits up to hungServerWait for the room to move or the agent to stop, and reports whether either has begun. It returns false
// earlier if the server recovers. Waiting is better than sending, because a request that has reached a hung server could not be repeated.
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

// withoutResponse returns a form of err that is safe to log. It keeps network and TLS errors and errServerHung, and replaces all others
// with errServerDropped, because the HTTP parser's errors quote the response, which may contain cookies.
func withoutResponse(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op
	} else if invalid, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return invalid
	} else if plain, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return plain
	} else if errors.Is(err, errServerHung) {
		return err
	}
	return errServerDropped
}

// roomTTLAfter returns how long the room stays after a response with this status: rejectedRoomTTL from 400 on, and otherwise
// emptyRoomTTL. An anonymous request that has changed nothing gets only doubtfulRoomTTL, because many servers show anyone a page, or
// redirect to their login.
func (x *exchange) roomTTLAfter(req *http.Request, status int) time.Duration {
	isUnsafeMethod := !isReadOnly(req) && req.Method != http.MethodOptions
	hasSucceeded := status < http.StatusMultipleChoices || status == http.StatusSeeOther
	hasChanged := isUnsafeMethod && hasSucceeded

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
