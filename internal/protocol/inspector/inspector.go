// Package inspector is the caller's side of the requests to a typed room's /inspect path. The admin API and the commands share it, so
// that both protect rooms with plain handlers and explain failures in the same words. It starts no goroutine, and leaves I/O to a Sender.
package inspector

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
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

// Response comes from the room, or from a node that could not reach it.
type Response struct {
	Status int
	Body   []byte
}

// A Sender sends one request to a room's Path as a server caller.
type Sender func(ctx context.Context, method string, body []byte) (Response, error)

// Exchange returns the JSON with which a room describes itself or, unless operation is nil, responds to that operation. Its errors are
// of type *admin.Failure, except for those of send that it cannot explain.
func Exchange(ctx context.Context, send Sender, operation []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	// A plain request handler may act on any POST from a server, so the room must first identify itself.
	response, err := send(ctx, http.MethodGet, nil)
	posts := operation != nil && err == nil && parse(response).Inspector == 1
	if posts {
		response, err = send(ctx, http.MethodPost, operation)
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
	case r.Inspector != 1:
		return nil, r.explainOther(posts)
	case r.status != http.StatusOK:
		return nil, r.explainInspector()
	}
	return response.Body, nil
}

// reply has the fields that identify the sender of a Response, and its error.
type reply struct {
	Inspector int
	Error     string // from an inspector
	Code      string // from a node
	Message   string

	status int
	body   []byte
}

func parse(response Response) reply {
	var r reply
	if err := json.Unmarshal(response.Body, &r); err != nil {
		r = reply{}
	}
	r.status, r.body = response.Status, response.Body
	return r
}

func (r reply) explainInspector() error {
	switch r.Error {
	case "disabled":
		return admin.InspectionOff.Errorf("inspection is off; pass { inspect: true } to serve() in the room's backend, and restart it")
	case "not-found":
		return admin.NotFound.Errorf("%s", r.Message)
	case "conflict":
		return admin.Conflict.Errorf("the room has changed since that revision; read it again, and redo the change")
	case "invalid":
		return admin.BadRequest.Errorf("%s", r.Message)
	case "unknown-method":
		return admin.UnknownMethod.Errorf("%s", r.Message)
	case "deleting":
		return admin.Unavailable.Errorf("the room is being deleted; retry in a moment")
	}
	return admin.MethodFailed.Errorf("%s", r.Message)
}

// explainOther explains a response of a node, or of a room without an inspector. It never quotes the latter, which may be anything.
func (r reply) explainOther(posted bool) error {
	switch {
	case r.status == http.StatusBadRequest && strings.HasPrefix(string(r.body), "ask a typed room"):
		return admin.NoInspector.Errorf("the room's backend is too old for the inspector; upgrade @trunkline/rooms, or use 'trunkline store show'")
	case r.Code == wire.CodeNoBackend.String():
		return admin.NoBackend.Errorf("no backend can serve the room (%s); start one, or read the room with 'trunkline store show'", r.Message)
	case r.Code == wire.CodeRoomNotFound.String(), r.Code == wire.CodeUnknownApp.String():
		return admin.NotFound.Errorf("room not found (%s); a typed room is named KIND:ID", r.Message)
	case r.Code == "too_large":
		return admin.TooBig.Errorf("%s", r.Message)
	case r.Code == "invalid_token":
		return admin.Refused.Errorf("the node rejected the app's secret (%s); check the secret and --app", r.Message)
	case r.Code == "forbidden", r.Code == wire.CodeBanned.String(), r.Code == wire.CodeBackendVersion.String():
		return admin.Refused.Errorf("the request was rejected: %s", r.Message)
	case r.status == http.StatusGatewayTimeout:
		return timedOut(posted)
	case r.Code != "" && (r.status == http.StatusServiceUnavailable || r.status == http.StatusTooManyRequests):
		return admin.Unavailable.Errorf("the room is unavailable (%s); see 'trunkline rooms why'", r.Message)
	case posted:
		return admin.Interrupted.Errorf("the operation was interrupted with status %d, and may have taken effect", r.status)
	case r.status == http.StatusBadGateway:
		return admin.LoadFailed.Errorf("the room cannot load (%s); see its backend's log, and read its saved state with 'trunkline store show'", r.Message)
	}
	return admin.NoInspector.Errorf("the room has no inspector, which only typed rooms have; for plain handlers, use 'trunkline store show'")
}

func timedOut(posted bool) error {
	if posted {
		return admin.RoomTimeout.Errorf("the room did not respond in time, and the operation may still take effect; see 'trunkline rooms why'")
	}
	return admin.RoomTimeout.Errorf("the room did not respond in time: a function blocks it, or it cannot load; " +
		"see 'trunkline rooms why', and read its saved state with 'trunkline store show'")
}
