// Package inspector is the caller's side of the requests to a typed room's /inspect path. The admin API and the commands share it, so
// that both protect rooms with plain handlers and explain failures in the same words. It starts no goroutine, and leaves I/O to a Sender.
package inspector

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/wire"
)

// Path is the inspector's path within a room.
const Path = "/inspect"

// Timeout limits an Exchange. It exceeds a node's default wait for a backend, so that a missing backend is not reported as a hung room.
const Timeout = 20 * time.Second

// ErrTooBig is a Sender's error for a response above admin.MaxInspectBytes.
var ErrTooBig = errors.New("the response is too large")

// ErrPlainHandlers is the failure for a response that comes neither from a node nor from a typed room.
var ErrPlainHandlers = admin.NoInspector.Errorf("the room has no inspector, which only typed rooms have; for plain handlers, use 'trunkline store show'")

// Response comes from the room, or from a node that could not reach it.
type Response struct {
	Status int
	Body   []byte
}

// A Sender sends one request to a room as a server caller. The target is Path, with an optional query.
type Sender func(ctx context.Context, method, target string, body []byte) (Response, error)

// Exchange returns the JSON with which a room describes itself or, unless operation is nil, responds to that operation. Its errors are
// of type *admin.Failure, except for those of send that it cannot explain.
func Exchange(ctx context.Context, send Sender, operation []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	// A plain request handler may act on any POST from a server, so the room must first identify itself. It must also exist, because
	// a call would create it.
	response, err := send(ctx, http.MethodGet, Path, nil)
	posts := operation != nil && err == nil && response.Status == http.StatusOK && parse(response).isInspector
	if posts {
		response, err = send(ctx, http.MethodPost, targetOf(operation), operation)
	}

	switch {
	case errors.Is(err, ErrTooBig):
		return nil, admin.TooBig.Errorf("the room's response exceeds the limit of %d MiB; read its state with 'trunkline store show'",
			admin.MaxInspectBytes>>20)
	case errors.Is(err, context.DeadlineExceeded):
		return nil, timedOut(posts)
	case err != nil:
		return nil, err
	}

	switch r := parse(response); {
	case !r.isInspector:
		return nil, r.explainOther(posts)
	case r.Status != http.StatusOK:
		return nil, r.explainInspector()
	}
	return response.Body, nil
}

// targetOf names a call's method in the URL, so that a method that crashes backends does not block the operations that repair its room.
func targetOf(operation []byte) string {
	var call struct {
		Method string          `json:"method"`
		Args   json.RawMessage `json:"args"`
	}
	if json.Unmarshal(operation, &call) != nil || call.Method == "" {
		return Path
	}
	sum := sha256.Sum256(call.Args)
	return fmt.Sprintf("%s?method=%s&args=%x", Path, url.QueryEscape(call.Method), sum[:8])
}

// reply is a Response with the fields that identify its sender and its error.
type reply struct {
	Response
	isInspector bool
	code        string // an inspector's "error", or a node's "code"
	message     string
}

func parse(response Response) reply {
	var fields map[string]json.RawMessage // a struct would also match other letter cases
	_ = json.Unmarshal(response.Body, &fields)
	text := func(name string) (value string) {
		_ = json.Unmarshal(fields[name], &value)
		return value
	}

	r := reply{Response: response, isInspector: string(fields["inspector"]) == "1", code: text("code"), message: text("message")}
	if r.isInspector {
		r.code = text("error")
	}
	return r
}

func (r reply) explainInspector() error {
	switch r.code {
	case "disabled":
		return admin.InspectionOff.Errorf("inspection is off; pass { inspect: true } to serve() in the room's backend, and restart it")
	case "not-found":
		return admin.NotFound.Errorf("%s", r.message)
	case "conflict":
		return admin.Conflict.Errorf("the room has changed since that revision; read it again, and redo the change")
	case "failed":
		return admin.MethodFailed.Errorf("the room threw an exception, and is unchanged: %s", r.message)
	case "unknown-method":
		return admin.UnknownMethod.Errorf("%s", r.message)
	case "deleting":
		return admin.Unavailable.Errorf("the room is being deleted; retry in a moment")
	}
	return admin.BadRequest.Errorf("%s", r.message)
}

// explainOther explains a response of a node, or of a room without an inspector.
func (r reply) explainOther(posted bool) error {
	switch {
	case r.code == wire.CodeNoBackend.String():
		return admin.NoBackend.Errorf("no backend can serve the room (%s); start one, or read the room with 'trunkline store show'", r.message)
	case r.code == wire.CodeRoomNotFound.String(), r.code == wire.CodeUnknownApp.String():
		return admin.NotFound.Errorf("room not found: %s", r.message)
	case r.code == "too_large":
		return admin.TooBig.Errorf("the request is too large; see 'trunkline apps set --max-message' and the backend's maxMessage: %s", r.message)
	case r.code == "invalid_token":
		return admin.Refused.Errorf("the node rejected the app's secret (%s); check the secret and --app", r.message)
	case r.code == "forbidden", r.code == wire.CodeBanned.String(), r.code == wire.CodeBackendVersion.String():
		return admin.Refused.Errorf("the room rejected the request (%s); check its name, which is KIND:ID", r.message)
	case r.Status == http.StatusGatewayTimeout:
		return timedOut(posted)
	case r.code != "" && (r.Status == http.StatusServiceUnavailable || r.Status == http.StatusTooManyRequests):
		return admin.Unavailable.Errorf("the room is unavailable (%s); see 'trunkline rooms why'", r.message)
	case posted:
		return admin.Interrupted.Errorf("the operation was interrupted with status %d, and may have taken effect", r.Status)
	case r.code == "" && (r.Status == http.StatusBadGateway || r.Status == http.StatusServiceUnavailable): // as from a proxy
		return admin.Unavailable.Errorf("the room is unavailable (status %d); retry later", r.Status)
	case r.code == "bad_gateway":
		return admin.LoadFailed.Errorf("the room cannot load (%s); see its backend's log, and read its saved state with 'trunkline store show'", r.message)
	}
	return ErrPlainHandlers
}

func timedOut(posted bool) error {
	if posted {
		return admin.RoomTimeout.Errorf("the room did not respond in time, and the operation may still take effect; see 'trunkline rooms why'")
	}
	return admin.RoomTimeout.Errorf("the room did not respond in time: a function blocks it, or it cannot load; " +
		"see 'trunkline rooms why', and read its saved state with 'trunkline store show'")
}
