package http1

import (
	"cmp"
	"crypto/sha1" //nolint:gosec // RFC 6455 requires it
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
)

// Continue is the interim response that asks for a request's body.
const Continue = "HTTP/1.1 100 Continue\r\n\r\n"

// UnknownLength is the length of a response body that is still being produced.
const UnknownLength = -1

// Response frames one response. Call AppendStatus, append the headers, and call EndHead, AppendBody and End.
type Response struct {
	ToHead bool // the request's method is HEAD
	Old    bool // the request's version is HTTP/1.0
	Close  bool // the connection ends with the response; EndHead sets it if only that can end the body

	bodiless bool
	left     int64 // bytes of the body, or UnknownLength
}

// AppendStatus appends a status line.
func AppendStatus(dst []byte, status int) []byte {
	dst = strconv.AppendInt(append(dst, "HTTP/1.1 "...), int64(status), 10)
	return append(append(append(dst, ' '), http.StatusText(status)...), "\r\n"...)
}

// EndHead appends the headers that frame a body of the given length, and the empty line.
func (r *Response) EndHead(dst []byte, status int, length int64) []byte {
	noContent := status == http.StatusNoContent || status == http.StatusNotModified
	r.bodiless, r.left = noContent || r.ToHead, length
	switch {
	case noContent:
	case length != UnknownLength:
		dst = append(strconv.AppendInt(append(dst, "Content-Length: "...), length, 10), "\r\n"...)
	case r.ToHead:
	case r.Old:
		r.Close = true
	default:
		dst = append(dst, "Transfer-Encoding: chunked\r\n"...)
	}
	if r.Close {
		dst = append(dst, "Connection: close\r\n"...)
	} else if r.Old {
		dst = append(dst, "Connection: keep-alive\r\n"...)
	}
	return append(dst, "\r\n"...)
}

// AppendBody appends the next part of the body. If that exceeds the announced length, it appends nothing and returns false,
// so that the client cannot take a truncated body for a complete one.
func (r *Response) AppendBody(dst, p []byte) (_ []byte, ok bool) {
	switch {
	case r.bodiless || len(p) == 0:
		return dst, true
	case r.left != UnknownLength && int64(len(p)) > r.left:
		return dst, false
	case r.left != UnknownLength:
		r.left -= int64(len(p))
	case !r.Old:
		dst = append(strconv.AppendInt(dst, int64(len(p)), 16), "\r\n"...)
		return append(append(dst, p...), "\r\n"...), true
	}
	return append(dst, p...), true
}

// Complete reports whether the response needs no more bytes.
func (r *Response) Complete() bool { return r.bodiless || r.left == 0 }

// EndsWithConnection reports whether the client would take an orderly end of the connection for the end of the body.
func (r *Response) EndsWithConnection() bool { return r.Old && !r.bodiless && r.left == UnknownLength }

// End appends the end of the body. It returns false if the body is shorter than announced.
func (r *Response) End(dst []byte) (_ []byte, ok bool) {
	if !r.Complete() && r.left == UnknownLength && !r.Old {
		dst = append(dst, "0\r\n\r\n"...)
	}
	return dst, r.Complete() || r.left == UnknownLength
}

type dateLine struct {
	second int64
	text   string
}

var lastDate atomic.Pointer[dateLine]

// AppendDate appends a Date header.
func AppendDate(dst []byte, now time.Time) []byte {
	d := lastDate.Load()
	if d == nil || d.second != now.Unix() {
		d = &dateLine{now.Unix(), "Date: " + now.UTC().Format(http.TimeFormat) + "\r\n"}
		lastDate.Store(d)
	}
	return append(dst, d.text...)
}

// AppendSwitch begins the response that accepts an upgrade with the given Sec-WebSocket-Key. The caller appends further
// headers and the empty line.
func AppendSwitch(dst []byte, key string) []byte {
	sum := sha1.Sum([]byte(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11")) //nolint:gosec // RFC 6455 requires it
	dst = append(AppendStatus(dst, http.StatusSwitchingProtocols), "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: "...)
	return append(base64.StdEncoding.AppendEncode(dst, sum[:]), "\r\n"...)
}

// Problem is an error response in the format of the node's API.
type Problem struct {
	Status  int    `json:"-"`
	Code    string `json:"code"`
	Message string `json:"message"` // the default is the status's text
	Headers string `json:"-"`       // further lines, each with its CRLF
}

// BadRequest returns a Problem with status 400.
func BadRequest(message string) *Problem {
	return &Problem{Status: http.StatusBadRequest, Code: "bad_request", Message: message}
}

// AppendProblem appends a whole response. Pages of any origin may read it.
func (r *Response) AppendProblem(dst []byte, p Problem) []byte {
	p.Message = cmp.Or(p.Message, http.StatusText(p.Status)+".")
	body, _ := json.Marshal(p) // strings cannot fail
	dst = append(AppendDate(AppendStatus(dst, p.Status), time.Now()), p.Headers...)
	dst = append(dst, "Content-Type: application/json\r\nX-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\n"+
		"Access-Control-Allow-Origin: *\r\nAccess-Control-Expose-Headers: Retry-After\r\n"...)
	dst, _ = r.AppendBody(r.EndHead(dst, p.Status, int64(len(body))), body)
	return dst
}
