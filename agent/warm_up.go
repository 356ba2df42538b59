package agent

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/websocket"
)

// errWarmingUp is the result of an attempt that a new process has answered with 503.
var errWarmingUp = errors.New("the new process answers 503")

// warmUp is the time in which a new process's 503 means that it is still loading, so that its clients wait. It ends with the first
// other answer to a client, or at a deadline. The zero value has ended. It is safe for concurrent use.
type warmUp struct {
	deadline time.Time    // constant once the server has clients, like log
	log      *slog.Logger // nil in the zero value

	hasServed atomic.Bool
	notice    sync.Once
}

// lasts reports whether a 503 still means that the process is loading. Call it before sending a request, because the 503 may arrive only
// after another client's success has ended the warm-up.
func (w *warmUp) lasts() bool { return !w.hasServed.Load() && time.Now().Before(w.deadline) }

// holds reports whether the client should wait and try again, which is so for status 503, and logs the first such wait. Any other status
// ends the warm-up. Call it only for an attempt that began during the warm-up.
func (w *warmUp) holds(status int) bool {
	if status != http.StatusServiceUnavailable {
		w.hasServed.Store(true)
		return false
	}
	w.logWait()
	return true
}

// holdsUpgrade reports whether a result of dialServer is a 503, after which the client should wait and try again. Any other answer of
// the server ends the warm-up.
func (w *warmUp) holdsUpgrade(err error) bool {
	if status, ok := errors.AsType[websocket.StatusError](err); ok {
		return w.holds(int(status))
	}
	if isAnswer(err) {
		w.hasServed.Store(true)
	}
	return false
}

func (w *warmUp) logWait() {
	w.notice.Do(func() {
		w.log.Info("a room's new process answers 503, so its first clients wait", "within", time.Until(w.deadline).Round(time.Second))
	})
}

// attemptWhileWarming sends a request once to a process that may still be loading, and returns errWarmingUp in place of a 503. A request
// that is no GET or HEAD, or has a streamed body, cannot be repeated. For it, a GET first tests the server's own URL. If that gets 503, the
// result is errWarmingUp. Otherwise the request is sent, and gets whatever the server answers.
func (x *exchange) attemptWhileWarming(req *http.Request) (*http.Response, error) {
	warmUp := &x.server.warmUp
	isRepeatable := isReadOnly(req) && x.upload == nil
	if !isRepeatable && x.isUnavailable(req.Context()) {
		warmUp.logWait()
		return nil, errWarmingUp
	}

	response, err := x.attempt(req)
	if err != nil {
		return nil, err
	}

	isHeld := warmUp.holds(response.StatusCode)
	if isHeld && isRepeatable {
		_ = response.Body.Close()
		return nil, errWarmingUp
	}
	return response, nil
}

// isUnavailable reports whether a GET at the server's own URL gets 503. It avoids the client's path, where a handler that ignores the
// method would take the GET for the request itself.
func (x *exchange) isUnavailable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	status, err := x.server.get(ctx, x.paths.server, http.Header{})
	return err == nil && status == http.StatusServiceUnavailable
}
