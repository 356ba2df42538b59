package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// inspectedState has a key order and an integer that decoding would change.
const inspectedState = `{"z":"private <text>","a":9007199254740993}`

// startInspectedApp starts a backend whose room "plain" has no inspector, and whose other rooms imitate one. Each request of a server
// caller arrives on the channel as "METHOD PATH BODY".
func startInspectedApp(t *testing.T, n *node, c *admin.Client) (harness.App, <-chan string) {
	app, requests := createApp(t, c, "game"), make(chan string, 16)
	app.StartBackend(t, sdk.Handlers{Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, caller sdk.Caller) {
		body, _ := io.ReadAll(req.Body)
		if caller.Server {
			requests <- fmt.Sprint(req.Method, " ", req.URL, " ", string(body))
		}
		switch name := r.Name(); {
		case name == "plain":
			_, _ = io.WriteString(w, `{"players":"private"}`)
		case req.Method == http.MethodPost:
			_, _ = io.WriteString(w, `{"inspector":1,"revision":"2"}`)
		case name == "bag:large":
			_, _ = fmt.Fprintf(w, `{"inspector":1,"state":%q}`, strings.Repeat("x", 2<<20))
		case name == "bag:huge":
			_, _ = fmt.Fprintf(w, `{"inspector":1,"state":%q}`, strings.Repeat("x", admin.MaxInspectBytes))
		default:
			_, _ = io.WriteString(w, `{"inspector":1,"revision":"1","state":`+inspectedState+`}`)
		}
	}}, n.sockets.addr("tunnel"))
	return app, requests
}

func expectRequests(t *testing.T, requests <-chan string, want ...string) {
	t.Helper()
	var got []string
	for len(requests) > 0 {
		got = append(got, <-requests)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the backend got %.200q, want %.200q", got, want)
	}
}

func expectFailure(t *testing.T, err error, want admin.Code) {
	t.Helper()
	if f, ok := errors.AsType[*admin.Failure](err); !ok || f.Code != want.Name || f.Status != want.Status || strings.Contains(f.Message, "private") {
		t.Errorf("got %#v, want %v", err, want)
	}
}

type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestInspectorIsRelayedAndAuditedWithoutData(t *testing.T) {
	lines := make(logLines, 10_000)
	n, c := startNodeLogging(t, loopbackConfig(), slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelDebug})))
	app, requests := startInspectedApp(t, n, c)

	room, err := c.InspectRoom(t.Context(), "", "bag:ann")
	if err != nil || string(room.State) != inspectedState {
		t.Fatalf("got the state %s and %v", room.State, err)
	}
	expectRequests(t, requests, "GET /inspect ")

	// The body exceeds the limit of the other routes.
	edit := `{"op":"edit","revision":"1","state":"` + strings.Repeat("private ", 20_000) + `"}`
	status, _, body := callAdmin(t, n, "POST /v1/rooms/bag:ann/inspect?path=/other", bearer(app.Secret), edit)
	if status != http.StatusOK || body != `{"inspector":1,"revision":"2"}` {
		t.Errorf("got %d %s", status, body)
	}
	expectRequests(t, requests, "GET /inspect ", "POST /inspect "+edit)

	var log strings.Builder
	for len(lines) > 0 {
		log.WriteString(<-lines)
	}
	events, eventsErr := c.Events(t.Context(), admin.EventQuery{App: app.ID})
	why, whyErr := c.ExplainRoom(t.Context(), admin.Filter{App: app.ID, Room: "bag:ann"})
	harness.Check(t, errors.Join(eventsErr, whyErr))
	kept, _ := json.Marshal([]any{log.String(), events, why})
	if strings.Contains(string(kept), "private") || strings.Count(log.String(), "op=edit status=200") != 1 {
		t.Errorf("the node has kept %s", kept)
	}
}

func TestInspectorNeverPostsToPlainHandlers(t *testing.T) {
	n, c := startNode(t)
	app, requests := startInspectedApp(t, n, c)
	expectFailure(t, errOf(c.InspectRoom(t.Context(), app.ID, "plain")), admin.NoInspector)
	expectFailure(t, errOf(c.OperateRoom(t.Context(), app.ID, "plain", admin.RoomOperation{Op: admin.OpDelete})), admin.NoInspector)
	expectRequests(t, requests, "GET /inspect ", "GET /inspect ")
}

func TestInspectorIsClosedToShareLinksAndOtherApps(t *testing.T) {
	n, c := startNode(t)
	app, requests := startInspectedApp(t, n, c)
	const token = "the token of the operator"
	harness.Check(t, n.api.Port.SetToken(token))
	c = c.WithToken(token)

	own, other := credentialsOf(t, n, c, app), credentialsOf(t, n, c, createApp(t, c, "other"))
	for _, header := range []http.Header{own["share token"], own["share cookie"], other["secret"], other["cookie"]} {
		for _, method := range []string{"GET", "HEAD", "POST"} {
			for _, path := range []string{"bag:ann/inspect?", "-/inspect?room=bag:ann&", "bag:ann/%69nspect?node=n2&"} {
				request := method + " /v1/rooms/" + path + "app=" + app.ID
				if status, _, body := callAdmin(t, n, request, header, `{"op":"delete"}`); status != http.StatusForbidden {
					t.Errorf("%s: got %d %s", request, status, body)
				}
			}
		}
	}
	expectRequests(t, requests)
}

func TestInspectorLimitsItsBodies(t *testing.T) {
	n, c := startNode(t)
	app, requests := startInspectedApp(t, n, c)
	for _, size := range []int{1 << 20, admin.MaxInspectBytes} {
		edit := admin.RoomOperation{Op: admin.OpEdit, State: fmt.Appendf(nil, "%q", strings.Repeat("x", size))}
		expectFailure(t, errOf(c.OperateRoom(t.Context(), app.ID, "bag:ann", edit)), admin.TooBig)
	}
	expectFailure(t, errOf(c.OperateRoom(t.Context(), app.ID, "bag:ann", admin.RoomOperation{Op: "private"})), admin.BadRequest)
	expectRequests(t, requests)

	if room, err := c.InspectRoom(t.Context(), app.ID, "bag:large"); err != nil || len(room.State) != 2<<20+2 {
		t.Errorf("got %d bytes and %v", len(room.State), err)
	}
	expectFailure(t, errOf(c.InspectRoom(t.Context(), app.ID, "bag:huge")), admin.TooBig)
}
