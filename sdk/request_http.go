package sdk

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/httpconv"
	"github.com/trunkline-edge/trunkline/wire"
)

type requestHeadKey struct{}

// RequestFlags returns the flags that the client's node has set on a request, such as [wire.RequestAnonymous]. They are zero for a request
// that did not come from this package.
func RequestFlags(req *http.Request) wire.RequestFlags { return headOf(req).Flags }

// RequestTarget returns the path and query of a request that came from this package. Unlike in RequestURI, the path is empty if the
// client's URL ends with the room's name. Only a proxy needs that difference.
func RequestTarget(req *http.Request) string { return string(headOf(req).Target) }

// RequestRoomRules returns the [wire.JoinBody.RoomRules] of the request of Handlers.Request, or nil for any other request. See
// [Session.RoomRules].
func RequestRoomRules(req *http.Request) []byte {
	q, ok := req.Context().Value(requestKey{}).(*request)
	if !ok {
		return nil
	}
	return q.join.RoomRules
}

func headOf(req *http.Request) *wire.RequestHead {
	if head, ok := req.Context().Value(requestHeadKey{}).(*wire.RequestHead); ok {
		return head
	}
	return new(wire.RequestHead)
}

// newHTTPRequest builds an http.Request without a body from a wire.RequestHead, as a server of net/http would.
func newHTTPRequest(ctx context.Context, head *wire.RequestHead, addr string) *http.Request {
	req := http.Request{
		Method: string(head.Method), RequestURI: string(head.Target), Body: http.NoBody,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, RemoteAddr: net.JoinHostPort(addr, "0"),
	}
	req.Header, req.Host = httpconv.ParseHeaders(head.Headers)

	if !strings.HasPrefix(req.RequestURI, "/") {
		req.RequestURI = "/" + req.RequestURI
	}
	var err error
	req.URL, err = url.ParseRequestURI(req.RequestURI)
	if err != nil { // an invalid escape stays literal
		path, query, _ := strings.Cut(req.RequestURI, "?")
		req.URL = &url.URL{Path: path, RawQuery: query}
	}
	return req.WithContext(context.WithValue(ctx, requestHeadKey{}, head))
}

// requestContext is a conversion of request that implements context.Context, so that a request is the context of its own http.Request.
type requestContext request

// placeholderServer is an empty http.Server for each request's context. It makes httputil.ReverseProxy abort a response that its server
// has cut off, which would otherwise end as if it were complete.
var placeholderServer = new(http.Server)

func (c *requestContext) Deadline() (time.Time, bool) { return time.Time{}, false }
func (c *requestContext) Done() <-chan struct{}       { return c.ctx.Done() }
func (c *requestContext) Err() error                  { return c.ctx.Err() }

func (c *requestContext) Value(key any) any {
	switch key {
	case requestKey{}:
		return (*request)(c)
	case http.ServerContextKey:
		return placeholderServer
	}
	return c.ctx.Value(key)
}
