package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/internal/base/panics"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
)

// Server serves the calls of other nodes.
type Server struct {
	log *loglimit.Logger

	mu       sync.RWMutex
	handlers map[string]Handler
	missing  error // the error for a method without a handler
}

// NewServer returns a server for the given handlers. If several handlers have the same method name, the last one wins.
func NewServer(log *slog.Logger, handlers ...Handler) *Server {
	s := &Server{handlers: make(map[string]Handler), log: loglimit.New(log, loglimit.Interval)}
	s.Add(handlers...)
	return s
}

// ExpectMore makes methods without a handler fail with err until the next Add. The usual ErrUnknownMethod would wrongly tell the caller
// that this node has an older version.
func (s *Server) ExpectMore(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missing = err
}

// Add registers more handlers, which also serve connections that are already open. It ends the effect of ExpectMore, so a method without
// a handler fails with ErrUnknownMethod again.
func (s *Server) Add(handlers ...Handler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range handlers {
		s.handlers[h.name] = h
	}
	s.missing = ErrUnknownMethod
}

func (s *Server) find(method string) (Handler, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if h, ok := s.handlers[method]; ok {
		return h, nil
	}
	return Handler{}, s.missing
}

// Handler is the server's side of a method: its name, whether non-members may call it, its time limit, and the function that serves it.
type Handler struct {
	name  string
	join  bool
	limit time.Duration
	typed any // the function behind run, for CallLocal
	run   func(ctx context.Context, from nodeport.Peer, body []byte) ([]byte, error)
}

// Handler returns a handler that serves m: it decodes the request, calls f, and encodes the response or passes on the error. f must return
// when its context ends.
func (m Method[Req, Resp]) Handler(f func(ctx context.Context, from nodeport.Peer, req Req) (Resp, error)) Handler {
	run := func(ctx context.Context, from nodeport.Peer, body []byte) ([]byte, error) {
		var req Req
		if err := decode(body, &req); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrBadRequest, err)
		}
		resp, err := f(ctx, from, req)
		switch {
		case m.Failures != nil:
			return nil, newFailureResponse(err, m.Failures)
		case err != nil:
			return nil, err
		}
		return encode(resp, MaxBody)
	}
	return Handler{name: m.Name, join: m.Join, limit: maxTimeout + m.ExtraTime, typed: f, run: run}
}

// Answer returns a handler that serves the method by calling f, a function that cannot fail and is not told which node calls.
func (m Method[Req, Resp]) Answer(f func(context.Context, Req) Resp) Handler {
	return m.Handler(func(ctx context.Context, _ nodeport.Peer, req Req) (Resp, error) { return f(ctx, req), nil })
}

// Action returns a handler that serves the method by calling f, a function that returns only an error and is not told which node calls.
func (m Method[Req, Resp]) Action(f func(context.Context, Req) error) Handler {
	return m.Handler(func(ctx context.Context, _ nodeport.Peer, req Req) (none Resp, _ error) { return none, f(ctx, req) })
}

// CallLocal runs the handler that s has for m directly and returns its result, or fails if s has none with m's types. It encodes nothing,
// so MaxBody does not apply, and the error is the handler's own.
func (m Method[Req, Resp]) CallLocal(ctx context.Context, s *Server, from nodeport.Peer, req Req) (none Resp, _ error) {
	handler, err := s.find(m.Name)
	if err != nil {
		return none, err
	}
	f, ok := handler.typed.(func(context.Context, nodeport.Peer, Req) (Resp, error))
	if !ok {
		return none, fmt.Errorf("%w: the handler of %s has other types", ErrBadRequest, m.Name)
	}
	return f(ctx, from, req)
}

func (c *serverConn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status := http.StatusOK
	body, err := c.handle(r)
	if failure, ok := errors.AsType[*failureResponse](err); ok {
		body, _ = json.Marshal(failure.text) // encoding a string cannot fail
		if failure.code != "" {
			w.Header().Set(errorHeader, string(failure.code))
		}
	} else if err != nil {
		status, body = http.StatusInternalServerError, []byte(truncate(err.Error()))
		w.Header().Set(errorHeader, string(codeOf(err)))
	}

	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(transferTimeout))
	w.WriteHeader(status)
	_, _ = w.Write(body) // on failure the caller gets ErrUnknown
}

// handle reads a request, runs its handler with the caller's timeout up to the method's limit, and returns the response body. It rejects
// an unknown method, a method that a Join connection may not call, and a request over the size limit or the connection's budget. A panic
// is logged and becomes ErrPanicked.
func (c *serverConn) handle(r *http.Request) (_ []byte, err error) {
	handler, err := c.server.find(strings.TrimPrefix(r.URL.Path, "/"))
	switch {
	case c.peer.Kind == nodeport.Join && !handler.join:
		return nil, ErrUnauthenticated
	case err != nil:
		return nil, err
	case r.ContentLength > c.maxBody:
		return nil, ErrTooLarge
	case !c.budget.TryAcquire(budgetCost(r.ContentLength)):
		return nil, wrapNotSent(errors.New("too many requests in progress"))
	}
	defer c.budget.Release(budgetCost(r.ContentLength))

	body, err := readBody(r.Body, r.ContentLength)
	if err != nil {
		return nil, wrapNotSent(err)
	}

	timeout, err := time.ParseDuration(r.Header.Get(timeoutHeader))
	if err != nil || timeout > handler.limit {
		timeout = handler.limit
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()

	defer func() {
		if v := recover(); v != nil {
			err = ErrPanicked
			c.server.log.Error("rpc: handler panicked", "peer", c.peer.NodeID, "method", handler.name, panics.Attr(v))
		}
	}()
	return handler.run(ctx, c.peer, body)
}
