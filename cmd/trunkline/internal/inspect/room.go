// Package inspect reads and changes a typed room through its backend, for 'trunkline rooms show' and its siblings. A Room hides whether
// the requests use the admin port or the client port. The package prints nothing, and starts no process other than the user's editor.
package inspect

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/tools/inspector"
	"github.com/trunkline-edge/trunkline/sdk"
)

// adminTimeout outlasts the node's own timeout, whose error is more helpful.
const adminTimeout = inspector.Timeout + 5*time.Second

// Room is the inspector of one typed room. An error from a node or from the room is an *admin.Failure.
type Room interface {
	Inspect(ctx context.Context) (admin.Inspection, error)
	Operate(ctx context.Context, op admin.RoomOperation) (admin.RoomOutcome, error)
}

// ViaAdmin returns a Room that uses the admin API.
func ViaAdmin(client *admin.Client, app, name string) Room { return adminRoom{client, app, name} }

type adminRoom struct {
	client    *admin.Client
	app, name string
}

func (r adminRoom) Inspect(ctx context.Context) (admin.Inspection, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	return r.client.InspectRoom(ctx, r.app, r.name)
}

func (r adminRoom) Operate(ctx context.Context, op admin.RoomOperation) (admin.RoomOutcome, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	return r.client.OperateRoom(ctx, r.app, r.name, op)
}

// ViaClientPort returns a Room that signs its requests with the app's secret, and needs no admin access.
func ViaClientPort(cfg sdk.FetchConfig, name string) Room { return clientRoom{cfg, name} }

type clientRoom struct {
	cfg  sdk.FetchConfig
	name string
}

func (r clientRoom) Inspect(ctx context.Context) (i admin.Inspection, err error) {
	return i, r.exchange(ctx, nil, &i)
}

func (r clientRoom) Operate(ctx context.Context, op admin.RoomOperation) (o admin.RoomOutcome, err error) {
	body, err := json.Marshal(op)
	if err != nil {
		return o, fmt.Errorf("encode operation: %w", err)
	}
	return o, r.exchange(ctx, body, &o)
}

func (r clientRoom) exchange(ctx context.Context, operation []byte, result any) error {
	body, err := inspector.Exchange(ctx, r.send, operation)
	if errors.Is(err, inspector.ErrPlainHandlers) { // any other web server looks the same
		return fmt.Errorf("%w; also check that --url is a node's client port", err)
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, result); err != nil {
		return fmt.Errorf("read the room's response: %w", err)
	}
	return nil
}

func (r clientRoom) send(ctx context.Context, method, target string, body []byte) (inspector.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return inspector.Response{}, err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}

	resp, err := sdk.FetchRoom(r.cfg, r.name, req)
	if err != nil {
		return inspector.Response{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(resp.Body, admin.MaxInspectBytes+1))
	if len(text) > admin.MaxInspectBytes {
		err = inspector.ErrTooBig
	}
	return inspector.Response{Status: resp.StatusCode, Body: text}, err
}

func hasCode(err error, code admin.Code) bool {
	failure, ok := errors.AsType[*admin.Failure](err)
	return ok && failure.Code == code.Name
}
