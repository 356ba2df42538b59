package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/internal/system/usertext"
)

const (
	maxBodyPause      = 10 * time.Second
	minBodyRate       = 1 << 10 // in bytes per second, on average
	initialBodyBuffer = 16 << 10
)

// bodyMemory is the reservation in the memory budget for the body of a create request. A login needs none, so that it works even when
// memory is short: its body is small, and its rate is limited.
type bodyMemory struct {
	*memory.Reservation
	evicted context.Context // ends when the budget takes the memory back
	isRead  atomic.Bool     // readBody has finished reading; it stays set
}

// reserveBody returns a reservation in the memory budget for a request's body, which the caller must release. An eviction aborts readBody.
func reserveBody(budget *memory.Budget, w http.ResponseWriter, r *http.Request, consumer ratelimit.Consumer) *bodyMemory {
	evicted, cancel := context.WithCancel(context.Background())
	m := &bodyMemory{evicted: evicted}
	m.Reservation = budget.Reserve(consumer, r.ContentLength, func() {
		cancel()
		if !m.isRead.Load() { // afterwards, an expired deadline would cancel the connection's later requests
			_ = http.NewResponseController(w).SetReadDeadline(time.Unix(1, 0)) // fails only in tests, which have no connection
		}
	})
	return m
}

// growTo grows the body's reservation in the memory budget to size bytes, and reports whether that succeeded. It always succeeds if m is
// nil, and for a size of up to initialBodyBuffer, because a small buffer does not count against the budget, as on any connection.
func (m *bodyMemory) growTo(size int) bool {
	if m == nil || size <= initialBodyBuffer {
		return true
	}
	return m.GrowTo(size)
}

func (m *bodyMemory) isEvicted() bool { return m != nil && m.Evicted() }

// readBody reads and returns a request's body. It fails if the body exceeds limit, arrives too slowly or finds no memory. If Content-Length
// exceeds limit, the request is rejected unread and its connection is closed. The buffer grows as bytes arrive, and counts against memory
// unless that is nil.
func readBody(w http.ResponseWriter, r *http.Request, limit bodyLimit, memory *bodyMemory) (body []byte, err error) {
	max := limit.bytes + limit.overhead
	if r.ContentLength > int64(max) {
		w.Header().Set("Connection", "close")
		return nil, limit.problem()
	}

	reader := newMinRateReader(w, r)
	for err == nil && !memory.isEvicted() {
		if len(body) == cap(body) {
			size := nextBufferSize(cap(body), int(r.ContentLength), max)
			grown := memory.growTo(size)
			if !grown {
				break
			}
			body = append(make([]byte, 0, size), body...)
		}

		var n int
		n, err = reader.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if len(body) > max {
			w.Header().Set("Connection", "close")
			return nil, limit.problem()
		}
	}

	if memory != nil {
		memory.isRead.Store(true)
	}
	// A nil err means that the loop has stopped before the body's end, because the memory budget has refused or evicted the buffer.
	switch {
	case err == nil, memory.isEvicted():
		w.Header().Set("Connection", "close") // net/http would otherwise wait for the rest of the body before it answers
		return nil, problemBusy
	case errors.Is(err, io.EOF):
		reader.clearDeadline()
		return body, nil
	}
	return nil, bodyProblem(err)
}

// bodyLimit is the size limit of a request's content, with an allowance for the JSON around it, and the name of its setting for errors.
type bodyLimit struct {
	bytes    int    // the maximum size of the content
	overhead int    // further bytes, for the JSON around the content
	setting  string // what has set the limit, for the error message
}

var loginLimit = bodyLimit{bytes: maxLoginBody, setting: "fixed for logins"}

func (l bodyLimit) problem() *problem {
	return problemTooLarge.withMessage("The request body exceeds the limit of %d bytes (%s).", l.bytes, l.setting)
}

// bodyText returns a JSON or form body as UTF-8, without a byte order mark and surrounding white space.
func bodyText(body []byte) ([]byte, error) {
	text, err := usertext.JSON(body)
	if err != nil {
		return nil, problemJSON.withMessage("The request body is unreadable: %v.", err)
	}
	return text, nil
}

// nextBufferSize returns the next size of a growing body buffer, about twice the last. The size is capped at announced+1, or at max+1 if
// the length is unknown. The extra byte lets readBody detect an oversized body.
func nextBufferSize(size, announced, max int) int {
	limit := max + 1
	if announced >= 0 {
		limit = announced + 1
	}
	return min(limit, 2*size+initialBodyBuffer)
}

func bodyProblem(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return problemSlow
	}
	return problemBody
}

// minRateReader enforces a minimum upload rate by extending the read deadline for each byte received. The deadline is never
// more than maxBodyPause away, so a client cannot bank time with a fast start. Connection deadlines use real time, so the
// reader ignores Deps.Clock.
type minRateReader struct {
	body     io.Reader                // of the request
	control  *http.ResponseController // of its connection
	deadline time.Time                // the read deadline, until clearDeadline
}

func newMinRateReader(w http.ResponseWriter, r *http.Request) *minRateReader {
	p := &minRateReader{body: r.Body, control: http.NewResponseController(w), deadline: time.Now().Add(maxBodyPause)}
	_ = p.control.SetReadDeadline(p.deadline) // fails only in tests, which have no connection
	return p
}

func (p *minRateReader) Read(b []byte) (int, error) {
	n, err := p.body.Read(b)
	if n > 0 {
		p.deadline = p.deadline.Add(time.Duration(n) * time.Second / minBodyRate)
		if limit := time.Now().Add(maxBodyPause); p.deadline.After(limit) {
			p.deadline = limit
		}
		_ = p.control.SetReadDeadline(p.deadline)
	}
	return n, err
}

// clearDeadline removes the read deadline. Call it after reading the body, because net/http keeps reading the connection and
// would cancel the request when the deadline expires.
func (p *minRateReader) clearDeadline() { _ = p.control.SetReadDeadline(time.Time{}) }
