package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// This file asks a new process at ProcessConfig.ReadyPath whether it is ready.

const (
	// maxReadyPoll is the longest pause between two GETs of the ready path. The pause grows from listenPoll, because servers log each one.
	maxReadyPoll = 200 * time.Millisecond
	// firstReadyTimeout limits one GET of the ready path, which a server that is still starting may never answer. The timeout doubles each
	// time that it expires, so that a slow server can be found ready too.
	firstReadyTimeout = time.Second
)

func checkReadyPath(path string) error {
	if path == "" {
		return nil
	}
	if _, err := url.ParseRequestURI(path); err != nil || !strings.HasPrefix(path, "/") || strings.ContainsAny(path, " #") {
		return fmt.Errorf("invalid ready path %.64q: use a percent-encoded path such as /healthz, with or without a query", path)
	}
	if other := otherPlaceholder.FindString(strings.ReplaceAll(path, roomPlaceholder, "0")); other != "" {
		return fmt.Errorf("invalid ready path %.64q: unknown placeholder %.32q; only {room} is replaced, by the room's name", path, other)
	}
	return nil
}

// awaitReadyPath repeats a GET of path with growing pauses, and returns nil once server answers with a status from 200 to 399, as a probe
// of Kubernetes requires. If ctx ends first, the error describes the last answer, as the end of a sentence about the request.
func awaitReadyPath(ctx context.Context, server *upstream, path, room string) error {
	scheme, _, _ := strings.Cut(server.url, ":")
	u, err := roomURL(strings.ToLower(scheme)+"://"+server.host+path, room)
	if err != nil {
		return err
	}

	last := errors.New("got no answer")
	timeout := firstReadyTimeout
	for pause := listenPoll; ; pause = backoff.Next(pause, listenPoll, maxReadyPoll) {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		status, err := server.getWithQuery(attempt, u, http.Header{})
		isLate := attempt.Err() != nil
		cancel()

		switch {
		case err == nil && status >= http.StatusOK && status < http.StatusBadRequest:
			return nil
		case err == nil:
			last = fmt.Errorf("was last answered with status %d", status)
			if mismatch := server.mismatch.explainStatus(ctx, status); mismatch != nil {
				last = fmt.Errorf("%w (%w)", last, mismatch)
			}
		case isLate:
			// A starting server may never answer this GET, but it may also just be slow, so the next GET gets more time.
			timeout *= 2
		default:
			last = fmt.Errorf("last failed (%w)", cmp.Or(server.mismatch.explain(ctx, err), withoutResponse(err)))
		}

		if !chans.Sleep(ctx, pause) {
			return last
		}
	}
}
