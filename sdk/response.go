package sdk

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/httpconv"
	"github.com/trunkline-edge/trunkline/wire"
)

// maxBufferedResponse limits the body that Handlers.Request can write, in bytes. A detached handler has no limit.
const maxBufferedResponse = 64 << 20

var errResponseTooBig = errors.New("the response exceeds 64 MiB; use sdk.Detach to stream it")

// droppedHeaders are removed from a handler's response, because the framing is the node's job. WriteHeader restores Trailer if trailers
// can follow.
var droppedHeaders = map[string]bool{"Transfer-Encoding": true, "Trailer": true}

// responseWriter is the http.ResponseWriter of a request to a room, and behaves like that of net/http's server. It buffers everything until
// streaming is set, and sends the response through the tunnel as messages.
type responseWriter struct {
	out       *exchange
	isHead    bool         // the request's method is HEAD
	streaming bool         // the request has left the room's worker, so a write may wait for the client
	request   wire.Headers // nil unless a Location must stay in the room
	extras    responseExtras

	header      http.Header // nil until Header is called
	status      int         // 0 until WriteHeader
	lines       headerLines // the headers at the time of WriteHeader
	sniffs      bool        // lines still needs a Content-Type
	length      int64       // the declared Content-Length, or -1
	written     int64       // the size of the body so far
	body        []byte      // not sent yet
	flushWanted bool        // the handler has called Flush
	completed   bool        // the handler can write nothing more
	broken      bool        // the response must not end as if it were whole
	headSent    bool        // the status can no longer change
}

type headerLines wire.Headers

func (h *headerLines) Write(p []byte) (int, error) { *h = append(*h, p...); return len(p), nil }

func (h *headerLines) WriteString(s string) (int, error) { *h = append(*h, s...); return len(s), nil }

func (h *headerLines) add(name, value string) {
	*h = headerLines(wire.AppendHeader(wire.Headers(*h), name, value))
}

func (w *responseWriter) Header() http.Header {
	if w.header == nil {
		w.header = http.Header{}
	}
	return w.header
}

func (w *responseWriter) WriteHeader(status int) {
	if w.status != 0 {
		return
	} else if status < 100 || status > 999 {
		panic(fmt.Sprintf("invalid WriteHeader code %v", status))
	} else if status < http.StatusOK {
		w.extras.addInterim(status, w.header)
		if w.streaming {
			w.extras.sendInterim(w.out)
		}
		return
	}

	w.status = status
	w.length = -1
	if declared := w.header.Get("Content-Length"); declared != "" && w.allowsBody() {
		if length, err := strconv.ParseUint(declared, 10, 63); err == nil {
			w.length = int64(length)
		}
	}
	if w.length < 0 {
		delete(w.header, "Content-Length")
	}

	if status == http.StatusNotModified {
		delete(w.header, "Content-Type")
	}
	if location := w.header.Get("Location"); location != "" && w.request != nil {
		w.header.Set("Location", httpconv.LocationInRoom(location, w.request))
	}

	_, hasType := w.header["Content-Type"]
	w.sniffs = !hasType && w.header.Get("Content-Encoding") == ""
	w.lines = make(headerLines, 0, 128)
	_ = w.header.WriteSubset(&w.lines, droppedHeaders) // headerLines cannot fail
	if w.isHead || !w.allowsBody() {
		// A response without a body has no trailers either.
		w.extras.limit = 0
	}
	w.extras.announce(w.header, &w.lines)
}

func (w *responseWriter) allowsBody() bool {
	return w.status != http.StatusNoContent && w.status != http.StatusNotModified
}

func (w *responseWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	switch {
	case len(p) == 0:
		return 0, nil
	case !w.allowsBody():
		return 0, http.ErrBodyNotAllowed
	case w.completed:
		return 0, ErrGone
	case w.length >= 0 && w.written+int64(len(p)) > w.length:
		return 0, http.ErrContentLength
	case !w.streaming && len(w.body)+len(p) > maxBufferedResponse:
		w.fail(http.StatusInternalServerError, errResponseTooBig.Error())
		return 0, errResponseTooBig
	case w.streaming && w.out.ctx.Err() != nil:
		return 0, w.out.ctx.Err()
	}

	w.written += int64(len(p))
	// A write that completes a declared length stays in the buffer, because the client would take it for the end of the response.
	w.body = append(w.body, p...)
	if w.streaming && len(w.body) >= w.out.chunkSize() && w.written != w.length {
		if err := w.send(false); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// Flush implements http.Flusher. In Handlers.Request, it takes effect after the commit.
func (w *responseWriter) Flush() { _ = w.FlushError() }

// FlushError sends the head and the buffered body of a streaming response, and otherwise only notes that a flush is wanted. It and the
// following methods serve http.ResponseController.
func (w *responseWriter) FlushError() error {
	w.WriteHeader(http.StatusOK)
	w.flushWanted = true
	if !w.streaming {
		return nil
	}
	return w.send(false)
}

func (w *responseWriter) SetWriteDeadline(t time.Time) error { w.out.setDeadline(t); return nil }
func (w *responseWriter) EnableFullDuplex() error            { return nil }

func (w *responseWriter) SetReadDeadline(t time.Time) error {
	if w.out.upload != nil { // any other body is in memory
		w.out.upload.setDeadline(t)
	}
	return nil
}

// fail replaces the response with a complete error of the given status and text. If the head has left, it marks the response as broken.
func (w *responseWriter) fail(status int, text string) {
	if w.headSent {
		w.broken = true
		return
	}
	*w = responseWriter{out: w.out, isHead: w.isHead}
	http.Error(w, text, status)
	w.complete()
}

// complete ends the handler's writing. It collects the trailers and, if the head has not left yet, adds the headers that depend on the
// whole body: Content-Length and Content-Type. Invalid headers or trailers turn the response into an error, and a body that is shorter than
// declared marks it as broken.
func (w *responseWriter) complete() {
	if w.completed {
		return
	}

	w.WriteHeader(http.StatusOK)
	w.completed = true
	w.broken = w.broken || w.written < w.length && !w.isHead
	valid := w.extras.collectTrailers(w.header)
	if !valid {
		w.fail(w.statusIfInvalid(), "the room's response has an invalid trailer, or its trailers are too large")
		return
	}

	if w.headSent {
		return
	}
	lacksFraming := w.length < 0 && len(w.extras.trailers) == 0
	if lacksFraming && w.allowsBody() && (w.written > 0 || !w.isHead) {
		w.lines.add("Content-Length", strconv.FormatInt(w.written, 10))
	}
	w.completeHead()
}

// statusIfInvalid returns the status that replaces a response which cannot be sent. That is 500, or 502 if the backend is a proxy, because
// the invalid response has then come from its server.
func (w *responseWriter) statusIfInvalid() int {
	if w.out.att.b.cfg.Proxy {
		return http.StatusBadGateway
	}
	return http.StatusInternalServerError
}

// completeHead adds a missing Content-Type by sniffing the body. It replaces the response with an error if its head is invalid or too big.
func (w *responseWriter) completeHead() {
	if w.sniffs && len(w.body) > 0 {
		w.lines.add("Content-Type", http.DetectContentType(w.body))
	}
	w.sniffs = false
	head := wire.ResponseHead{Status: uint16(w.status), Headers: wire.Headers(w.lines)}
	if head.Check() != nil || responseHeadSize+len(w.lines) > max(w.out.chunkSize(), minResponseHead) {
		w.fail(w.statusIfInvalid(), "the room's response has an invalid header, or its headers are too large")
	}
}

const (
	// responseHeadSize is the size of an encoded wire.ResponseHead without headers.
	responseHeadSize = 5
	// minResponseHead is the lowest limit for the size of a response's head, in bytes, so that the head of any error of this package fits.
	minResponseHead = 256
)

// isOneMessage reports whether a completed response fits into one message.
func (w *responseWriter) isOneMessage() bool {
	return w.extras.isEmpty() && responseHeadSize+len(w.lines)+len(w.body) <= w.out.chunkSize()
}

// finish sends the rest of the response and its trailers, and ends the request, with CodeInternal if it is broken or a send has failed.
func (w *responseWriter) finish() {
	w.complete()
	hasTrailers := len(w.extras.trailers) > 0
	err := w.send(!w.broken && !hasTrailers)
	if err == nil && !w.broken && hasTrailers {
		err = w.extras.sendTrailers(w.out)
	}
	if err != nil || w.broken {
		w.out.end(wire.CodeInternal)
	}
}

// send sends the head, unless it has left, and the buffered body, split into messages. If last is set, the final one ends the response.
func (w *responseWriter) send(last bool) error {
	if w.streaming {
		defer w.out.att.flushOutput(!last || w.out.att.b.workers.busy.Load() > 0) // streams of one event share a write
	}
	if !w.headSent && !w.completed {
		w.completeHead()
	}

	rest := w.body
	limit := w.out.chunkSize()
	w.body = w.body[:0]
	if w.isHead {
		rest = nil
	}
	if cap(w.body) > 2*wire.MaxFragment {
		// Drop a large buffer instead of reusing it, so that a long stream does not hold the memory of its largest write.
		w.body = nil
	}

	message := rest[:min(len(rest), limit)]
	if w.headSent {
		rest = rest[len(message):]
	} else {
		message, rest = w.firstMessage(rest, limit, last)
	}

	for len(rest) > 0 {
		if err := w.out.send(message, false); err != nil {
			return err
		}
		message = rest[:min(len(rest), limit)]
		rest = rest[len(message):]
	}

	if len(message) == 0 && !last {
		// There is nothing to send, and an empty message would announce trailers.
		return w.out.ctx.Err()
	}
	return w.out.send(message, last)
}

// firstMessage returns the encoded head with as much of the body as fits into limit, and the rest of the body. It marks the head as sent,
// and flags it if the message is the whole response or if trailers may follow.
func (w *responseWriter) firstMessage(body []byte, limit int, last bool) (message, rest []byte) {
	head := wire.ResponseHead{Status: uint16(w.status), Headers: wire.Headers(w.lines)}
	headSize := responseHeadSize + len(w.lines)
	n := min(len(body), max(limit-headSize, 0))
	if last && n == len(body) {
		head.Flags = wire.ResponseWhole
	} else {
		reserved := w.extras.reserveTrailers(w.length < 0 && !w.completed)
		if reserved {
			head.Flags = wire.ResponseTrailers
		}
	}

	w.headSent = true
	if w.streaming {
		w.out.describe(w.status, !last && wire.IsEndless(string(head.Headers.Get("Content-Type"))))
	}
	return append(head.Append(make([]byte, 0, headSize+n)), body[:n]...), body[n:]
}
