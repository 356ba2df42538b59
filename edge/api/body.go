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
	bodyStart = 10 * time.Second
	bodyRate  = 1 << 10 // in bytes per second, on average
	bodyPiece = 16 << 10
)

// readBody reads a request body of at most max bytes. A request that announces a larger body is rejected unread, and its
// connection is closed. The buffer grows as bytes arrive and counts against the memory budget. On success, the caller must
// call release.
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

// minRateReader enforces a minimum upload rate. Each byte extends the read deadline, up to maxBodyPause from now, so a
// client cannot send quickly and then stall. Connection deadlines use real time, so the reader ignores Deps.Clock.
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

// clearDeadline must be called once the body is read. The HTTP server keeps reading the connection while the handler runs,
// so an expired deadline would cancel the request.
func (p *paced) done() { _ = p.control.SetReadDeadline(time.Time{}) }

func isCanceled(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}
