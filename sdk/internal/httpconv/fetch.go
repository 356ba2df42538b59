package httpconv

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/network/rawurl"
	"github.com/trunkline-edge/trunkline/wire"
)

// FetchRequest converts req, which a room makes to the room named target, into a wire.FetchRequest with its method, path, query, headers
// and body. The caller has read that body. FetchRequest fails for invalid characters, and if the path and the headers exceed 16 KiB.
func FetchRequest(target string, req *http.Request, body []byte) (*wire.FetchRequest, error) {
	path := "/" + strings.TrimPrefix(rawurl.EscapedPath(req.URL), "/")
	if req.URL.RawQuery != "" {
		path += "?" + req.URL.RawQuery
	}

	q := &wire.FetchRequest{Room: target, Method: []byte(cmp.Or(req.Method, http.MethodGet)), Target: []byte(path), Body: body}
	for name, values := range req.Header {
		for _, value := range values {
			if !wire.IsHTTPToken([]byte(name)) || strings.ContainsAny(value, "\r\n") { // Check would see two valid lines
				return nil, fmt.Errorf("the header %q has an invalid character", name)
			}
			q.Headers = wire.AppendHeader(q.Headers, name, value)
		}
	}

	switch err := q.Check(); {
	case errors.Is(err, wire.ErrTooBig):
		return nil, errors.New("the path and the headers exceed the limit of 16 KiB")
	case errors.Is(err, wire.ErrField):
		return nil, errors.New("the method, the query or a header has an invalid character; escape it")
	default:
		return q, err
	}
}

// FetchResponse parses the bytes of the node's whole response to req into an http.Response. It drops the body for a HEAD request and for
// the statuses 204 and 304, and fails if the response's head is invalid.
func FetchResponse(req *http.Request, response []byte) (*http.Response, error) {
	var head wire.ResponseHead
	body, err := head.Cut(response)
	if err != nil {
		return nil, fmt.Errorf("read the node's response: %w", err)
	}

	status := int(head.Status)
	if req.Method == http.MethodHead || status == http.StatusNoContent || status == http.StatusNotModified {
		body = nil
	}

	header, _ := ParseHeaders(head.Headers)
	return &http.Response{
		Status: fmt.Sprintf("%d %s", status, http.StatusText(status)), StatusCode: status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: header, Body: io.NopCloser(bytes.NewReader(body)), ContentLength: int64(len(body)), Request: req,
	}, nil
}
