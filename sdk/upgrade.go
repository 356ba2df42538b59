package sdk

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// Request returns the upgrade request of a plain WebSocket client at /room/ or at the app's own host. It returns nil for
// other clients. Each call returns a new copy, without a body.
func (s *Session) Request() *http.Request {
	var body wire.JoinBody
	var head wire.RequestHead
	s.room.mu.Lock()
	_ = body.Decode(s.joinBody) // already validated by the tunnel
	s.room.mu.Unlock()
	if len(body.Request) == 0 || head.Decode(body.Request) != nil {
		return nil
	}
	return newHTTPRequest(s.room.ctx, &head, string(body.Addr))
}

// acceptUpgrade completes a new session's upgrade, with the first subprotocol that the client offers.
func (s *Session) acceptUpgrade() {
	req := s.Request()
	if req == nil || s.resumed || s.room.b.cfg.ManualUpgrade {
		return
	}
	head := wire.ResponseHead{Status: http.StatusSwitchingProtocols}
	if first, _, _ := strings.Cut(req.Header.Get("Sec-WebSocket-Protocol"), ","); first != "" {
		head.Headers = wire.AppendHeader(nil, "Sec-WebSocket-Protocol", strings.TrimSpace(first))
	}
	if head.Check() != nil { // a subprotocol of 20 KiB
		head.Headers = nil
	}
	_ = s.room.send(s, 0, false, func() { // fails only if the session has ended
		if s.sent.last == 0 { // Join runs again if the tunnel has closed during the first call
			s.sendReliable(head.Append(nil))
		}
	})
}

type requestFlagsKey struct{}

// RequestFlags returns what the client's node knows about a request that came from this package.
func RequestFlags(req *http.Request) wire.RequestFlags {
	flags, _ := req.Context().Value(requestFlagsKey{}).(wire.RequestFlags)
	return flags
}

// newHTTPRequest converts a head as a server of net/http would. RequestURI is the head's target, whose path may be empty.
func newHTTPRequest(ctx context.Context, head *wire.RequestHead, addr string) *http.Request {
	req := &http.Request{
		Method: string(head.Method), RequestURI: string(head.Target), Header: http.Header{}, Body: http.NoBody,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, RemoteAddr: net.JoinHostPort(addr, "0"),
	}
	for name, value := range head.Headers.All() {
		req.Header.Add(string(name), string(value))
	}
	req.Host = req.Header.Get("Host")
	delete(req.Header, "Host")
	target := "/" + strings.TrimPrefix(req.RequestURI, "/")
	var err error
	if req.URL, err = url.ParseRequestURI(target); err != nil { // an invalid escape stays literal
		path, query, _ := strings.Cut(target, "?")
		req.URL = &url.URL{Path: path, RawQuery: query}
	}
	return req.WithContext(context.WithValue(ctx, requestFlagsKey{}, head.Flags))
}
