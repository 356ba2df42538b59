package adminapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/tools/inspector"
	"github.com/trunkline-edge/trunkline/server/internal/adminport"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file relays requests to a typed room's inspector. The bodies are users' data, so they must reach no log.

// maxInspections limits an app's concurrent requests, because each holds its bodies in memory. Unlisted apps share one limit.
const maxInspections = 16

func (h *roomHandler) inspect(r *http.Request) (any, error) {
	f, err := h.findRoomWithHistory(r)
	if err != nil {
		return nil, err
	}

	var key wire.AppID
	if h.cluster.Table().IsListed(f.App) {
		key = f.App
	}
	if !h.inspections.Acquire(key, maxInspections) {
		return nil, admin.TooMany.Errorf("%d inspections of this app are already waiting for their rooms; retry later", maxInspections)
	}
	defer h.inspections.Release(key)

	var operation json.RawMessage
	if r.Method == http.MethodPost {
		if operation, err = h.readOperation(r, f.App); err != nil {
			return nil, err
		}
	}
	body, err := inspector.Exchange(r.Context(), h.inspectorOf(f), operation)
	if errors.Is(err, context.Canceled) {
		err = apiError(err)
	}
	return adminport.Verbatim(body), err
}

func (h *roomHandler) readOperation(r *http.Request, app wire.AppID) (operation json.RawMessage, err error) {
	if err := adminport.Decode(r, &operation); err != nil {
		return nil, err
	}
	if opOf(operation) == "" {
		return nil, admin.BadRequest.Errorf(`invalid request body: "op" must be edit, delete, cancel or call`)
	}
	if _, limit := h.policy.Limits(app); len(operation) > limit {
		return nil, admin.TooBig.Errorf("the request exceeds the app's limit of %d bytes; raise it with 'trunkline apps set --max-message'", limit)
	}
	return operation, nil
}

// opOf returns the name of a known operation, or "". The result is safe to log.
func opOf(operation []byte) string {
	var fields struct{ Op string }
	_ = json.Unmarshal(operation, &fields) // leaves Op empty
	switch fields.Op {
	case admin.OpEdit, admin.OpDelete, admin.OpCancel, admin.OpCall:
		return fields.Op
	}
	return ""
}

// inspectorOf returns a sender that reaches a room as another room's fetch does, which needs neither a token nor the client port.
func (h *roomHandler) inspectorOf(f sessionFilter) inspector.Sender {
	return func(ctx context.Context, method, target string, body []byte) (inspector.Response, error) {
		q := wire.FetchRequest{Room: f.Room, Method: []byte(method), Target: []byte(target), Body: body}
		if method == http.MethodPost {
			q.Headers = wire.AppendHeader(nil, "Content-Type", "application/json")
		}

		answer, err := h.router.Fetch(ctx, f.App, &q, admin.MaxInspectBytes)
		if method == http.MethodPost { // status 0 means that the outcome is unknown
			h.log.Info("an operator sent an operation to a room's inspector", "app", f.App.String(), "room", roomID(f.App, f.Room).String(),
				"op", opOf(body), "status", answer.Status)
		}
		switch {
		case errors.Is(err, room.ErrFetchTooBig):
			err = inspector.ErrTooBig
		case ctx.Err() != nil && answer.Status != http.StatusOK: // a wait for a backend reports this as a rejection
			err = ctx.Err()
		}
		return inspector.Response(answer), err
	}
}
