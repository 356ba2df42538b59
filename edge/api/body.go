package api

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/trunkline-edge/trunkline/internal/usertext"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	maxBodyPause      = 10 * time.Second
	minBodyRate       = 1 << 10 // in bytes per second, on average
	initialBodyBuffer = 16 << 10
)

// readBody reads a request body of at most max bytes. If Content-Length exceeds max, the request is rejected unread and its
// connection is closed. The buffer grows as bytes arrive and counts against the memory budget. On success, the caller must
// call release.
func (a *API) readBody(w http.ResponseWriter, r *http.Request, app wire.AppID, max int) (body []byte, release func(), err error) {
	if r.ContentLength > int64(max) {
		w.Header().Set("Connection", "close")
		return nil, nil, problemBodyLimit(max)
	}
	size, owner := 0, app.Hash()
	if a.isUnlisted(app) { // all unlisted apps together get the share of one app
		owner = wire.AppID{}.Hash()
	}
	grow := func(to int) bool {
		if !a.deps.Memory.Reserve(owner, to-size) {
			return false
		}
		body, size = append(make([]byte, 0, to), body...), to
		return true
	}
	unreserve := func() { a.deps.Memory.Unreserve(owner, size) }
	reader := newMinRateReader(w, r)
	defer reader.clearDeadline()
	for {
		if len(body) == cap(body) && !grow(nextBufferSize(size, int(r.ContentLength), max)) {
			unreserve()
			return nil, nil, problemBusy
		}
		n, err := reader.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if len(body) > max {
			w.Header().Set("Connection", "close")
			unreserve()
			return nil, nil, problemBodyLimit(max)
		}
		if errors.Is(err, io.EOF) {
			return body, unreserve, nil
		}
		if err != nil {
			unreserve()
			return nil, nil, bodyProblem(err)
		}
	}
}

func problemBodyLimit(limit int) *problem {
	return problemTooLarge.withMessage("The request body exceeds the limit of %d bytes.", limit)
}

// bodyText returns a JSON or form body as UTF-8, without a byte order mark and surrounding white space.
func bodyText(body []byte) ([]byte, error) {
	text, err := usertext.JSON(body)
	if err != nil {
		return nil, problemJSON.withMessage("The request body is unreadable: %v.", err)
	}
	return text, nil
}

// nextBufferSize returns the next size of a growing body buffer. The size is capped at announced+1, or at max+1 if the
// length is unknown. The extra byte lets readBody detect an oversized body.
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
	body     io.Reader
	control  *http.ResponseController
	deadline time.Time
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
