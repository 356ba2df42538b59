package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	bodyStart = 10 * time.Second // longest allowed pause while reading a body
	bodyRate  = 1 << 10          // minimum average rate, in bytes per second
	bodyPiece = 16 << 10         // initial buffer size
)

// readBody reads a body of at most max bytes. If Content-Length is too large, it skips the body and sets "Connection:
// close". The buffer grows as bytes arrive and counts against the memory budget. On success, the caller must call release.
func (a *API) readBody(w http.ResponseWriter, r *http.Request, app wire.AppID, max int) (body []byte, release func(), err error) {
	if r.ContentLength > int64(max) {
		w.Header().Set("Connection", "close")
		return nil, nil, problemTooLarge
	}
	size := 0
	grow := func(to int) bool {
		if !a.deps.Memory.Reserve(app.Hash(), to-size) {
			return false
		}
		body, size = append(make([]byte, 0, to), body...), to
		return true
	}
	give := func() { a.deps.Memory.Unreserve(app.Hash(), size) }
	paced := newPaced(w, r)
	defer paced.done()
	for {
		if len(body) == cap(body) && !grow(nextSize(size, int(r.ContentLength), max)) {
			give()
			return nil, nil, problemBusy
		}
		n, err := paced.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if len(body) > max {
			w.Header().Set("Connection", "close")
			give()
			return nil, nil, problemTooLarge
		}
		if errors.Is(err, io.EOF) {
			return body, give, nil
		}
		if err != nil {
			give()
			return nil, nil, bodyProblem(err)
		}
	}
}

// nextSize returns the next size of a growing body buffer. The size is capped at one byte above the announced or allowed
// length, so that readBody can detect an oversized body.
func nextSize(size, announced, max int) int {
	limit := max + 1
	if announced >= 0 {
		limit = announced + 1
	}
	return min(limit, 2*size+bodyPiece)
}

func bodyProblem(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return problemSlow
	}
	return problemBody
}

// paced enforces a minimum upload rate. Each byte extends the read deadline, but never beyond bodyStart from now, so a
// client cannot send quickly and then stall. Connection deadlines use real time, so paced ignores Deps.Clock.
type paced struct {
	body     io.Reader
	control  *http.ResponseController
	deadline time.Time
}

func newPaced(w http.ResponseWriter, r *http.Request) *paced {
	p := &paced{body: r.Body, control: http.NewResponseController(w), deadline: time.Now().Add(bodyStart)}
	_ = p.control.SetReadDeadline(p.deadline) // fails only in tests, which have no connection
	return p
}

func (p *paced) Read(b []byte) (int, error) {
	n, err := p.body.Read(b)
	if n > 0 {
		p.deadline = p.deadline.Add(time.Duration(n) * time.Second / bodyRate)
		if most := time.Now().Add(bodyStart); p.deadline.After(most) {
			p.deadline = most
		}
		_ = p.control.SetReadDeadline(p.deadline)
	}
	return n, err
}

// done clears the deadline. The server keeps reading during the handler, so an expired deadline would cancel the request.
func (p *paced) done() { _ = p.control.SetReadDeadline(time.Time{}) }

func isCanceled(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}
