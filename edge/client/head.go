package client

import (
	"bytes"
	"net/http"
	"slices"
)

// These limits apply to the head of an HTTP request, which is the request line plus the headers.
const (
	maxHead    = 16 << 10 // bytes
	maxHeaders = 100      // header lines
)

// requestHead holds the parts of an HTTP request that the server needs to choose a handler. Its slices point into the parsed
// buffer.
type requestHead struct {
	method    []byte
	path      []byte
	query     []byte // the part of the URL after the first '?'
	isUpgrade bool   // the Upgrade header lists "websocket"
	hasBody   bool
	hasOrigin bool // the request has an Origin header, as browser requests do

	xForwardedFor, forwarded []string // one element per header line
}

// headEnd returns the length of the HTTP request head in b, including the final empty line, or 0 if the head is incomplete.
// from is the number of bytes that earlier calls have already searched.
func headEnd(b []byte, from int) int {
	for i := max(0, from-3); ; {
		k := bytes.IndexByte(b[i:], '\n')
		if k < 0 {
			return 0
		}
		i += k + 1
		switch {
		case i < len(b) && b[i] == '\n':
			return i + 1
		case i+1 < len(b) && b[i] == '\r' && b[i+1] == '\n':
			return i + 2
		}
	}
}

// parse fills in h from a complete request head. It returns http.StatusOK, or the status with which to reject the request.
func (h *requestHead) parse(b []byte) (status int) {
	line, b := nextLine(b)
	if status := h.parseRequestLine(line); status != http.StatusOK {
		return status
	}
	for lines := 0; ; lines++ {
		line, b = nextLine(b)
		if len(line) == 0 {
			return http.StatusOK
		}
		if lines == maxHeaders {
			return http.StatusRequestHeaderFieldsTooLarge
		}
		key, value, ok := bytes.Cut(line, []byte(":"))
		if !ok || !isToken(key) || bytes.ContainsAny(value, "\r\x00") {
			return http.StatusBadRequest
		}
		h.parseHeader(key, bytes.TrimSpace(value))
	}
}

func (h *requestHead) parseRequestLine(line []byte) (status int) {
	method, rest, ok := bytes.Cut(line, []byte(" "))
	target, version, ok2 := bytes.Cut(rest, []byte(" "))
	if !ok || !ok2 || !isToken(method) || len(target) == 0 {
		return http.StatusBadRequest
	}
	if !bytes.Equal(version, []byte("HTTP/1.1")) && !bytes.Equal(version, []byte("HTTP/1.0")) {
		if bytes.HasPrefix(version, []byte("HTTP/")) {
			return http.StatusHTTPVersionNotSupported
		}
		return http.StatusBadRequest
	}
	if slices.ContainsFunc(target, func(c byte) bool { return c <= ' ' || c == 0x7f }) {
		return http.StatusBadRequest
	}
	h.method = method
	h.path, h.query, _ = bytes.Cut(target, []byte("?"))
	if len(h.path) == 0 {
		return http.StatusBadRequest // the target has a query but no path
	}
	return http.StatusOK
}

func (h *requestHead) parseHeader(key, value []byte) {
	switch {
	case bytes.EqualFold(key, []byte("Upgrade")):
		h.isUpgrade = h.isUpgrade || hasToken(value, "websocket")
	case bytes.EqualFold(key, []byte("Content-Length")):
		h.hasBody = h.hasBody || !bytes.Equal(value, []byte("0"))
	case bytes.EqualFold(key, []byte("Transfer-Encoding")):
		h.hasBody = true
	case bytes.EqualFold(key, []byte("Origin")):
		h.hasOrigin = true
	case bytes.EqualFold(key, []byte("X-Forwarded-For")):
		h.xForwardedFor = append(h.xForwardedFor, string(value))
	case bytes.EqualFold(key, []byte("Forwarded")):
		h.forwarded = append(h.forwarded, string(value))
	}
}

// nextLine splits off the first line of b and strips its line ending.
func nextLine(b []byte) (line, rest []byte) {
	line, rest, _ = bytes.Cut(b, []byte("\n"))
	return bytes.TrimSuffix(line, []byte("\r")), rest
}

// hasToken reports whether a comma-separated list contains word, ignoring case.
func hasToken(list []byte, word string) bool {
	for item := range bytes.SplitSeq(list, []byte(",")) {
		if bytes.EqualFold(bytes.TrimSpace(item), []byte(word)) {
			return true
		}
	}
	return false
}

// isToken reports whether b is a valid method or header name (RFC 9110 §5.6.2).
func isToken(b []byte) bool {
	for _, c := range b {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case bytes.IndexByte([]byte("!#$%&'*+-.^_`|~"), c) >= 0:
		default:
			return false
		}
	}
	return len(b) > 0
}
