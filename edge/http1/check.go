package http1

import (
	"bytes"
	"encoding/base64"
	"net/http"
	"slices"
)

// These values of Framing.Length stand for no number of bytes.
const (
	NoBody  = -1 // the request has neither Content-Length nor Transfer-Encoding
	Chunked = -2
)

// maxHost is the length of the longest host name, with a final dot and a port.
const maxHost = 253 + len(".:65535")

// Framing describes what follows a request's head on its connection.
type Framing struct {
	Length   int64 // of the body
	Continue bool  // the client waits for status 100 before it sends the body
	Close    bool  // the connection ends with the response
}

// Check rejects a request that two servers could read differently, and otherwise returns its framing.
func (r *Request) Check() (Framing, *Problem) {
	f, hosts, keepAlive := Framing{Length: NoBody}, 0, !r.Old
	for i := range r.Fields {
		switch field := &r.Fields[i]; {
		case slices.ContainsFunc(field.Value, isControl):
			return f, BadRequest("A header has a control character.")
		case field.Is("Host"):
			hosts++
		case field.Is("Connection"):
			f.Close = f.Close || HasToken(field.Value, "close")
			keepAlive = keepAlive || HasToken(field.Value, "keep-alive")
		case field.Is("Expect") && !r.Old:
			if f.Continue = isFold(field.Value, "100-continue"); !f.Continue {
				return f, &Problem{Status: http.StatusExpectationFailed, Code: "bad_request", Message: "Expect must be 100-continue."}
			}
		case field.Is("Content-Length"), field.Is("Transfer-Encoding"):
			if p := f.setLength(field, r.Old); p != nil {
				return f, p
			}
		}
	}
	f.Close = f.Close || !keepAlive
	switch {
	case hosts > 1, !r.Old && (hosts == 0 || len(r.Host) == 0), !isHost(r.Host):
		return f, BadRequest("The request needs one valid Host header.")
	case r.Path[0] != '/', bytes.IndexByte(r.Path, '#') >= 0, bytes.IndexByte(r.Query, '#') >= 0:
		return f, BadRequest("The target must be a path with an optional query.")
	case r.IsUpgrade:
		return f, r.CheckUpgrade()
	}
	return f, nil
}

func (f *Framing) setLength(field *Field, old bool) *Problem {
	length, isNumber := ParseLength(field.Value)
	switch {
	case f.Length != NoBody:
		return BadRequest("A request may have one Content-Length or one Transfer-Encoding.")
	case field.Is("Content-Length") && !isNumber:
		return BadRequest("Content-Length is not a number.")
	case field.Is("Content-Length"):
		f.Length = length
	case old:
		return BadRequest("HTTP/1.0 has no Transfer-Encoding.")
	case !isFold(field.Value, "chunked"):
		return &Problem{Status: http.StatusNotImplemented, Code: "bad_request", Message: "Transfer-Encoding must be chunked."}
	default:
		f.Length = Chunked
	}
	return nil
}

// CheckUpgrade rejects a request that is no opening handshake of RFC 6455.
func (r *Request) CheckUpgrade() *Problem {
	key, err := base64.StdEncoding.DecodeString(r.List("Sec-WebSocket-Key"))
	switch {
	case string(r.Method) != http.MethodGet || r.Old || r.HasBody || !HasToken([]byte(r.List("Connection")), "upgrade"):
		return BadRequest("An upgrade must be a GET of HTTP/1.1 with Connection: Upgrade, and without a body.")
	case r.List("Sec-WebSocket-Version") != "13":
		return &Problem{http.StatusUpgradeRequired, "bad_request", "Sec-WebSocket-Version must be 13.", "Sec-WebSocket-Version: 13\r\n"}
	case err != nil || len(key) != 16:
		return BadRequest("Sec-WebSocket-Key must be 16 bytes in base64.")
	}
	return nil
}

// ParseLength parses a value of Content-Length.
func ParseLength(b []byte) (n int64, ok bool) {
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = 10*n + int64(c-'0')
	}
	return n, len(b) > 0 && len(b) <= 18
}

func isControl(c byte) bool { return c < ' ' && c != '\t' || c == 0x7f }

func isHost(b []byte) bool {
	_, port, _ := bytes.Cut(b[bytes.LastIndexByte(b, ']')+1:], []byte(":"))
	_, isNumber := ParseLength(port)
	bracketsFit := bytes.HasPrefix(b, []byte("[")) || bytes.IndexByte(b, ']') < 0
	return len(b) <= maxHost && !slices.ContainsFunc(b, isNotOfHost) && bracketsFit && (isNumber || len(port) == 0)
}

func isNotOfHost(c byte) bool {
	isLetter := 'a' <= c|0x20 && c|0x20 <= 'z'
	return !isLetter && (c < '0' || c > ':') && c != '.' && c != '-' && c != '_' && c != '[' && c != ']'
}
