package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"regexp"

	"github.com/trunkline-edge/trunkline/internal/system/usertext"
)

// An Endpoint handles one API request. The server sends the result as JSON with status 200, or sends status 204 if the result is nil, and
// 201 if it is a [Created]. It sends a [Usage] or an [EventList] as CSV if the request asks for that. An error from [Code.Errorf]
// determines the response status. Any other error is logged, and results in status 500.
type Endpoint func(*http.Request) (result any, err error)

// Created wraps the result of an Endpoint so that the server responds with status 201.
type Created struct{ Result any }

// Code is a kind of API error, with its HTTP status and its name in the response body.
type Code struct {
	Status int
	Name   string
}

// These are the kinds of error that endpoints return, each with its HTTP status and its name in the response body.
var (
	BadRequest  = Code{http.StatusBadRequest, "bad_request"} // the request is malformed
	Refused     = Code{http.StatusBadRequest, "refused"}     // the request is well-formed but not allowed
	NotFound    = Code{http.StatusNotFound, "not_found"}
	Exists      = Code{http.StatusConflict, "exists"}
	TooMany     = Code{http.StatusTooManyRequests, "too_many"}
	NotYet      = Code{http.StatusConflict, "not_yet"}               // the request depends on an earlier step that has not finished
	Unreachable = Code{http.StatusBadGateway, "unreachable"}         // the target node does not respond
	Unavailable = Code{http.StatusServiceUnavailable, "unavailable"} // a retry may succeed

	internalError = Code{http.StatusInternalServerError, "internal"}
)

// Errorf returns a [*Failure] with this code's status and name, and with the formatted message.
func (c Code) Errorf(format string, args ...any) error {
	return &Failure{Status: c.Status, Code: c.Name, Message: fmt.Sprintf(format, args...)}
}

// Failure is an error response of the admin API, with its HTTP status, the name of its code, and a message. It is also a Go error.
type Failure struct {
	Status  int    `json:"-"`
	Code    string `json:"code"`
	Message string `json:"message"`
}

func (f *Failure) Error() string { return f.Message }

var unknownFieldPattern = regexp.MustCompile(`json: unknown field "(\w+)"`)

// UnknownField returns the name of the request's JSON field that the node has rejected as unknown, or "" for any other failure.
func (f *Failure) UnknownField() string {
	if match := unknownFieldPattern.FindStringSubmatch(f.Message); match != nil {
		return match[1]
	}
	return ""
}

type errorBody struct {
	Error Failure `json:"error"`
}

// Decode reads a JSON request body into v. It requires the content type application/json, and rejects unknown fields and
// trailing data. The body may have a byte order mark, or be in UTF-16. An empty body leaves v unchanged.
func Decode(r *http.Request, v any) error {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return Code{http.StatusUnsupportedMediaType, "content_type"}.Errorf("content type must be application/json")
	}

	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = decodeStrictly(body, v)
	}
	if tooBig, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return TooBig.Errorf("request body exceeds the fixed limit of %d bytes", tooBig.Limit)
	}
	if err != nil {
		return BadRequest.Errorf("invalid request body: %v", err)
	}
	return nil
}

func decodeStrictly(body []byte, v any) error {
	text, err := usertext.JSON(body)
	if err != nil || len(text) == 0 {
		return err
	}
	if text[0] == '\'' {
		return errors.New("it begins with a single quote, which cmd.exe does not remove; send it from a file, as in curl -d @FILE")
	}

	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		return err
	}
	if _, more := dec.Token(); !errors.Is(more, io.EOF) {
		return errors.New("unexpected data after the JSON value")
	}
	return nil
}

func (s *Server) endpointHandler(endpoint Endpoint) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		result, err := endpoint(r)
		table, hasCSV := result.(csvResult)
		verbatim, isVerbatim := result.(Verbatim)
		switch created, isCreated := result.(Created); {
		case err != nil:
			s.writeError(w, r, err)
		case result == nil:
			w.WriteHeader(http.StatusNoContent)
		case isCreated:
			writeJSON(w, http.StatusCreated, created.Result)
		case isVerbatim:
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write(verbatim)
		case hasCSV:
			s.writeCSVOrJSON(w, r, table)
		default:
			writeJSON(w, http.StatusOK, result)
		}
	}
}

// writeJSON responds with the given status and with v as JSON. The JSON is indented, so that it is readable with curl.
func writeJSON(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	_ = enc.Encode(v) // the status is already sent, so an error cannot be reported
}

func (s *Server) writeError(w http.ResponseWriter, r *http.Request, err error) {
	failure, ok := errors.AsType[*Failure](err)
	if !ok {
		s.cfg.Log.Error("admin request failed", "method", r.Method, "path", r.URL.Path, "err", err)
		failure = &Failure{internalError.Status, internalError.Name, err.Error()}
	}
	if failure.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="trunkline"`)
	}
	writeJSON(w, failure.Status, errorBody{*failure})
}

// serveSnapshot streams a snapshot of the table. An error before the first byte becomes an error response. After that, the handler logs
// the error and aborts the response, so that the client detects the truncation.
func (s *Server) serveSnapshot(w http.ResponseWriter, r *http.Request) {
	out := &trackingWriter{w: w}
	w.Header().Set("Content-Type", "application/octet-stream")
	switch err := s.cfg.Snapshot(out); {
	case err == nil:
	case !out.written:
		s.writeError(w, r, err)
	default:
		s.cfg.Log.Error("snapshot download failed", "err", err)
		panic(http.ErrAbortHandler)
	}
}

type trackingWriter struct {
	w       io.Writer
	written bool
}

func (t *trackingWriter) Write(p []byte) (int, error) {
	t.written = true
	return t.w.Write(p)
}
