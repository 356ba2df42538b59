package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"

	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/internal/forwarded"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file takes a connection on the HTTP port to its first request. An upgrade stays with the handshake, and net/http gets all else.

// serveHTTP serves a new connection on the HTTP port.
func (hs *handshake) serveHTTP(ctx context.Context) {
	if !hs.resolveAddr(hs.srv.cfg.ProxyHTTP) {
		return
	}
	// An HTTP proxy serves many clients, so it is exempt from ConnsPerIP. Its WebSocket clients are counted below, by their
	// forwarded addresses.
	if !hs.srv.addresses.IsProxy(hs.sourceAddr) && !hs.admitAddr(hs.sourceAddr) {
		if hs.srv.cfg.PlainHTTP {
			_, _ = hs.pc.Write([]byte("HTTP/1.1 429 Too Many Requests\r\nRetry-After: 5\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"))
		}
		return
	}
	if !hs.negotiateTLS(hs.srv.httpTLS, hs.srv.cfg.PlainHTTP) {
		if hs.rd != nil {
			hs.rejectHTTP(http.StatusBadRequest, "tls_required", "This port requires TLS. Connect with https:// or wss://.")
		}
		return
	}
	var h http1.Request
	switch raw := hs.readHead(); {
	case raw == nil:
	case string(raw) == http2Preface && hs.hasNegotiatedHTTP2(): // some WebSocket clients offer h2 by ALPN, and then speak HTTP/1.1
		hs.passToHTTP(ctx, true)
	case h.ParseUpgrade(raw):
		hs.serveUpgrade(ctx, &h, raw)
	default:
		hs.passToHTTP(ctx, false)
	}
}

// http2Preface is the part of an HTTP/2 client's first bytes that looks like the head of a request.
const http2Preface = "PRI * HTTP/2.0\r\n\r\n"

func (hs *handshake) hasNegotiatedHTTP2() bool {
	tc, ok := hs.nc.(*tls.Conn)
	return ok && tc.ConnectionState().NegotiatedProtocol == "h2"
}

// serveUpgrade serves the WebSocket whose head is raw, at the start of the input.
func (hs *handshake) serveUpgrade(ctx context.Context, h *http1.Request, raw []byte) {
	site, forRoom := hs.srv.sites.Find(string(h.Host), string(h.Path), string(h.Query))
	if forRoom || !hs.srv.isTunnelPath(h.Path) {
		hs.enterLastMileWithRequest()
	}
	switch {
	case h.HasBody:
		hs.countFailure("bad_request")
		hs.rejectHTTP(http.StatusBadRequest, "bad_request", "An upgrade request must not have a body.")
	case !hs.admitUpgrade(h):
		hs.rejectHTTP(http.StatusTooManyRequests, "too_many_connections", fmt.Sprintf("Too many connections from your address. The limit is %d (--limit-conns-per-ip).", hs.srv.cfg.ConnsPerIP))
	case forRoom:
		hs.upgradeForRoom(ctx, raw, site)
	case h.Absolute: // the other WebSocket routes are plain paths
		hs.countFailure("not_found")
		hs.rejectHTTP(http.StatusNotFound, "not_found", "")
	default:
		hs.upgrade(ctx, h, raw)
	}
}

// admitUpgrade counts a proxy's connection against the address of its client.
func (hs *handshake) admitUpgrade(h *http1.Request) bool {
	addr := hs.srv.addresses.Client(hs.sourceAddr, h.Values("X-Forwarded-For"), h.Values("Forwarded"))
	return !hs.srv.addresses.IsProxy(hs.sourceAddr) || hs.admitAddr(addr)
}

// forwardedScheme returns the scheme that the headers of a proxy report, if any. The caller decides whether to trust it.
func forwardedScheme(h *http1.Request) string {
	return forwarded.ParseOrigin(http.Header{"X-Forwarded-Proto": h.Values("X-Forwarded-Proto"), "Forwarded": h.Values("Forwarded")}).Scheme
}

// readHead waits for the head of the first request, and consumes only the empty lines before it. On failure it rejects the
// connection and returns nil.
func (hs *handshake) readHead() []byte {
	for seen := 0; ; {
		b, err := hs.rd.Fill(seen + 1)
		start := len(b) - len(bytes.TrimLeft(b, "\r\n"))
		n := http1.HeadEnd(b[start:max(start, min(len(b), http1.MaxHead))], seen-start)
		seen = len(b)
		reason, p := "", gateway.BadRequest("")
		switch {
		case bytes.HasPrefix(b, []byte(proxySignature1)), bytes.HasPrefix(b, []byte(proxySignature2)):
			reason = "proxy_header"
		case n > 0:
			hs.rd.Discard(start)
			return hs.rd.Buffered()[:n]
		case bytes.HasPrefix(b, []byte(wire.Magic)), bytes.HasPrefix(b, []byte("{")): // a native or legacy backend
			hs.reportWrongPort()
			reason = "bad_request"
		case len(b) > 0 && pipe.IsTLS(b[0]): // with TLS disabled, the peer would otherwise wait for the handshake timeout
			reason = "tls"
		case seen >= http1.MaxHead && bytes.IndexByte(b[start:max(start, http1.MaxHead)], '\n') < 0:
			reason, p = "head_too_big", gateway.LongURL
		case seen >= http1.MaxHead:
			reason, p = "head_too_big", gateway.LargeHead
		case errors.Is(err, os.ErrDeadlineExceeded):
			reason, p.Status = "slow", http.StatusRequestTimeout
		case err != nil:
			hs.countFailure("silent")
			return nil
		default:
			continue
		}
		hs.countFailure(reason)
		hs.reject(p)
		return nil
	}
}

// rejectHTTP sends an error response in the API's format and closes the connection.
func (hs *handshake) rejectHTTP(status int, code, message string) {
	hs.reject(&gateway.Problem{Status: status, Code: code, Message: message})
}

func (hs *handshake) reject(p *gateway.Problem) {
	_, _ = hs.nc.Write(appendProblem(nil, p))
	hs.closeGracefully()
}

func appendProblem(dst []byte, p *gateway.Problem) []byte {
	header := http.Header{}
	body := p.Encode(header, "")
	return http1.AppendRefusal(dst, p.Status, header, body)
}
