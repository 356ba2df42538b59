//go:build e2e

package real

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the entrances through which the test of names calls a room.

// codeRefusedAsAsked closes a join with the action "refuse".
const codeRefusedAsAsked = 4600

// roomCall is one caller of a room. Its text is the caller's user ID, and so reaches the handlers at every entrance.
type roomCall struct {
	order, number int // the number rises within an order
	byID          bool
	entrance      string // "native", "websocket", "hathora", "request" or "post"
	// A join can "write", "stay" or "refuse". A request can "write", "release", "delete", or post to a bank with "pay" or "owe".
	action string
}

func (c roomCall) String() string {
	via := "name"
	if c.byID {
		via = "id"
	}
	return fmt.Sprintf("%d.%d.%s.%s.%s", c.order, c.number, via, c.entrance, c.action)
}

func parseCall(text string) roomCall {
	parts := strings.Split(text, ".")
	order, _ := strconv.Atoi(parts[0])
	number, _ := strconv.Atoi(parts[1])
	return roomCall{order, number, parts[2] == "id", parts[3], parts[4]}
}

// roomAnswer is the room's content if the code is 200. Any other code is an HTTP status, a close code, or 0 for a broken connection.
type roomAnswer struct {
	code int
	text string
}

func (a roomAnswer) isAccepted() bool { return a.code == http.StatusOK }

func (a roomAnswer) asksForClaim() bool {
	isRefusal := a.code == int(wire.CodePolicy) || a.code == http.StatusConflict || a.isNotFound()
	return isRefusal && strings.Contains(a.text, "trunkline store claim")
}

func (a roomAnswer) isNotFound() bool {
	return a.code == int(wire.CodeRoomNotFound) || a.code == http.StatusNotFound
}

// invitesRetry also holds for a join that a deletion has overtaken. All callers have one address, so on a fast machine they reach the
// node's limit on new rooms.
func (a roomAnswer) invitesRetry() bool {
	if a.code >= 1000 {
		return wire.Code(a.code).Reconnect() != wire.ReconnectNever || a.text == "Room deleted"
	}
	return a.code == 0 || a.code == http.StatusTooManyRequests || a.code >= http.StatusBadGateway
}

func answerOfError(err error) roomAnswer {
	if closed, ok := errors.AsType[*sdk.CloseError](err); ok {
		return roomAnswer{int(closed.Code), closed.Reason}
	}
	if closed, ok := errors.AsType[wsutil.ClosedError](err); ok {
		return roomAnswer{int(closed.Code), closed.Reason}
	}
	if refusal, ok := errors.AsType[*websocket.Refusal](err); ok {
		return roomAnswer{refusal.Status, string(refusal.Body)}
	}
	return roomAnswer{0, fmt.Sprint(err)}
}

// roomCallers calls the rooms of one app.
type roomCallers struct {
	node     *harness.Node
	app      harness.App
	hasOuter bool

	sessions sync.WaitGroup
	// onEnd learns why a session has ended that was accepted, and that its caller has not left.
	onEnd func(roomCall, roomAnswer)
}

func (c *roomCallers) token(call roomCall) string {
	token, err := sdk.IssueToken(sdk.Secret(c.app.Secret), sdk.UserToken{User: call.String()})
	if err != nil {
		panic(err)
	}
	return token
}

// call tries until the answer is final, or the time is up. A join with the action "stay" remains in the room until ctx ends.
func (c *roomCallers) call(ctx context.Context, call roomCall, room, body string) (answer roomAnswer) {
	harness.Poll(harness.Timeout, func() bool {
		if call.entrance == "request" || call.entrance == "post" {
			answer = c.request(call, room, body)
		} else {
			answer = c.join(ctx, call, room)
		}
		isStillDeleted := answer.isNotFound() && call.byID && !c.hasOuter // no handlers could start the room anew
		return !answer.invitesRetry() || isStillDeleted || ctx.Err() != nil
	})
	return answer
}

// create tries again if a busy backend has not answered in time, or the node limits the rate.
func (c *roomCallers) create(ctx context.Context, call roomCall, data string) (room string, err error) {
	harness.Poll(harness.Timeout, func() bool {
		room, err = c.node.API(c.app).Create(ctx, c.token(call), []byte(data))
		refusal, isRefused := errors.AsType[*sdk.APIError](err)
		return !isRefused || refusal.Status != http.StatusServiceUnavailable && refusal.Status != http.StatusTooManyRequests
	})
	return room, err
}

func (c *roomCallers) request(call roomCall, room, body string) roomAnswer {
	header := http.Header{"Authorization": {"Bearer " + c.token(call)}}
	status, text := c.node.Do(http.MethodPost, "http://"+c.node.Client+"/room/"+url.PathEscape(room), header, body)
	return roomAnswer{status, text}
}

func (c *roomCallers) join(ctx context.Context, call roomCall, room string) roomAnswer {
	ctx, leave := context.WithCancel(ctx)
	first := make(chan roomAnswer, 1)
	answer := func(a roomAnswer) {
		select {
		case first <- a:
		default:
		}
	}
	onMessage := func(data []byte) { answer(roomAnswer{http.StatusOK, string(data)}) }
	runSession := c.runWebSocket
	if call.entrance == "native" {
		runSession = c.runNative
	}

	c.sessions.Go(func() {
		defer leave()
		end := answerOfError(runSession(ctx, call, room, onMessage))
		if ctx.Err() == nil {
			c.onEnd(call, end)
		}
		answer(end)
	})
	defer time.AfterFunc(harness.Timeout, leave).Stop()

	result := <-first
	if call.action != "stay" {
		leave()
	}
	return result
}

func (c *roomCallers) runNative(ctx context.Context, call roomCall, room string, onMessage func([]byte)) error {
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{"ws://" + c.node.Client}, App: c.app.ID, Room: room, Token: c.token(call), OnMessage: onMessage,
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	return client.Run(ctx)
}

func (c *roomCallers) runWebSocket(ctx context.Context, call roomCall, room string, onMessage func([]byte)) error {
	address := &url.URL{Scheme: "ws", Host: c.node.Client, Path: "/room/" + room, RawQuery: "token=" + c.token(call)}
	if call.entrance == "hathora" {
		address.Path = "/" + room
	}
	conn, err := websocket.Dial(ctx, address, websocket.Options{ReadRefusal: true})
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	frames := struct {
		io.Reader
		io.Writer
	}{conn.Reader, ignoringWriter{conn}}
	for {
		data, _, err := wsutil.ReadServerData(frames)
		if err != nil {
			return err
		}
		onMessage(data)
	}
}

// ignoringWriter hides its errors, so that a failed reply to a close frame does not hide that frame's code.
type ignoringWriter struct{ io.Writer }

func (w ignoringWriter) Write(p []byte) (int, error) {
	_, _ = w.Writer.Write(p)
	return len(p), nil
}
