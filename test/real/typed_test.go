//go:build e2e

package real

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// typedApp is an app whose JavaScript backend has the typed room bag:ann, with Ann's Go client in it.
type typedApp struct {
	harness.App
	t       *testing.T
	node    *harness.Node
	dir     string
	backend *harness.Process
	ann     *typedClient
}

// Rule 49.1: A typed call that returns has been saved and has run once, and gives its result through a kill of its backend.
func TestGoFollowsTheDocumentedProtocolOfTypedRooms(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	testenv.NeedTools(t, "node")
	if _, err := os.Stat("../../sdk/js/node_modules"); err != nil {
		testenv.SkipOrFail(t, "the npm packages are not installed; run 'npm ci' in sdk/js")
	}
	a := &typedApp{App: harness.NewApp("typed"), t: t, node: harness.NewDev(t).Start(), dir: t.TempDir()}
	a.startBackend()
	a.ann = joinTyped(t, a.node, a.App, "ann", "bag:ann")
	harness.WaitNext(t, "the first view", &a.ann.joined)

	a.checkOutcomes()
	a.callThroughKills()
	a.postAndAsk()
	a.checkCloses()
}

func (a *typedApp) startBackend() {
	var attached eventlog.Log[bool]
	a.backend = harness.Start(a.t, "js-backend", exec.Command("node", "typed_backend.mjs", a.node.Tunnel, a.Secret, a.dir), func(line string) {
		if line == "attached" {
			attached.Add(true)
		}
	})
	harness.WaitNext(a.t, "the backend to attach", &attached)
}

func (a *typedApp) expect(what string, got, want any) {
	a.t.Helper()
	if got != want {
		a.t.Fatalf("%s: got %+v, want %+v", what, got, want)
	}
}

// checkOutcomes leaves the bag empty.
func (a *typedApp) checkOutcomes() {
	stamp := a.ann.call("add", "sword").Value
	a.expect("the view with the reply", a.ann.viewAsJSON(), fmt.Sprintf(`{"items":["sword"],"stamps":{"sword":%q}}`, stamp))
	a.expect("the version", a.ann.version, 3)

	a.expect("a refusal", a.ann.call("drop", "axe"), typedOutcome{Refused: "no-item", Detail: "no axe"})
	a.expect("an invalid input", a.ann.call("drop", 7).Refused, "invalid-input")
	a.expect("a call of a method", a.ann.call("received", "axe"), typedOutcome{Refused: "unknown-call"})
	a.expect("an exception", a.ann.call("explode", nil), typedOutcome{Failed: true})

	a.expect("a call without a result", a.ann.call("drop", "sword"), typedOutcome{})
	a.expect("the view after a deletion", a.ann.viewAsJSON(), `{"items":[],"stamps":{}}`)
	a.expect("the event", fmt.Sprint(harness.WaitNext(a.t, "an event", &a.ann.events)), "[dropped sword]")
}

// callThroughKills has some calls open while the backend dies before a commit, and after one.
func (a *typedApp) callThroughKills() {
	var items []string
	stamps := map[string]any{}
	for _, point := range []string{"before", "after"} {
		harness.Check(a.t, os.WriteFile(filepath.Join(a.dir, point), nil, 0o600))
		waits := map[string]func() typedOutcome{}
		for i := range 10 {
			item := fmt.Sprint(point, i)
			items = append(items, item)
			waits[item] = a.ann.start("add", item)
		}
		if a.backend.Wait() == nil {
			a.t.Fatal("the backend was not killed")
		}
		a.startBackend()
		for item, wait := range waits {
			stamps[item] = wait().Value
		}
	}

	want, err := json.Marshal(map[string]any{"items": items, "stamps": stamps})
	harness.Check(a.t, err)
	a.expect("the view after the kills", a.ann.viewAsJSON(), string(want))
	if a.ann.recovered == 0 {
		a.t.Error("no reply has come from the store")
	}
}

// postAndAsk uses the bag from the room of a Go backend.
func (a *typedApp) postAndAsk() {
	courier, answers := a.startCourier()
	order := func(text string) string {
		harness.Check(a.t, courier.Send([]byte(text)))
		return harness.WaitNext(a.t, "the answer to "+text, answers)
	}

	a.expect("an ask", order(`ask ["has","gift"]`), `200 {"value":false}`)
	harness.Check(a.t, courier.Send([]byte(`post ["received","gift"]`)))
	a.expect("a refused post", order(`post ["received","curse"]`), "refused unwanted")
	a.expect("an ask after the post", order(`ask ["has","gift"]`), `200 {"value":true}`)
	harness.WaitFor(a.t, "the gift in the view", func() bool { return strings.Contains(a.ann.viewAsJSON(), `"after9","gift"]`) })

	a.expect("a refused ask", order(`ask ["peek"]`), `422 {"refused":"private"}`)
	for question, status := range map[string]string{`["fail"]`: "500", `["missing"]`: "500", `{}`: "400"} {
		a.expect("the status for "+question, order("ask " + question)[:3], status)
	}
	header := http.Header{"Authorization": {"Bearer " + a.IssueToken(a.t, a.node, "ann")}}
	status, _ := a.node.Do(http.MethodGet, "http://"+a.node.Client+"/room/bag:ann/?ask="+url.QueryEscape(`["has","gift"]`), header, "")
	a.expect("a player's ask", status, http.StatusForbidden)
}

// startCourier starts a Go backend, and joins its room. The required version keeps that room from the JavaScript backend.
func (a *typedApp) startCourier() (courier *sdk.Client, answers *eventlog.Log[string]) {
	var attached eventlog.Log[bool]
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{a.node.Tunnel}, Plain: true, Secret: sdk.Secret(a.Secret), Store: store.Dir(a.dir), Version: "go",
		OnAttached: func(string) { attached.Add(true) },
	}, sdk.Handlers{
		Load:       func(*sdk.Room) error { return nil },
		Message:    carryOut,
		PostFailed: func(r *sdk.Room, f sdk.PostFailure) { _ = r.Broadcast(fmt.Append(nil, f.Reason, " ", f.Detail)) },
		Save:       func(*sdk.Room) ([]byte, error) { return nil, nil },
	})
	harness.Check(a.t, err)
	testenv.Serve(a.t, backend.Run)
	harness.WaitNext(a.t, "the Go backend to attach", &attached)

	answers = new(eventlog.Log[string])
	courier, err = sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{"ws://" + a.node.Client}, App: a.ID, Room: "courier", BackendVersion: "go", Token: a.IssueToken(a.t, a.node, "bob"),
		OnMessage: func(data []byte) { answers.Add(string(data)) },
	})
	harness.Check(a.t, err)
	harness.Go(a.t, func(ctx context.Context) { answers.Close(courier.Run(ctx)) })
	return courier, answers
}

// carryOut handles the messages "post DATA" and "ask QUESTION", and answers the latter with the response.
func carryOut(r *sdk.Room, s *sdk.Session, message []byte) {
	verb, use, _ := strings.Cut(string(message), " ")
	if verb == "post" {
		if err := r.Post("bag:ann", []byte(use)); err != nil {
			_ = s.Send([]byte(err.Error()))
		}
		return
	}

	req, _ := http.NewRequest(http.MethodGet, "/?ask="+url.QueryEscape(use), nil)
	resp, err := r.Fetch("bag:ann", req)
	if err != nil {
		_ = s.Send([]byte(err.Error()))
		return
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	_ = s.Send(fmt.Appendf(nil, "%d %s", resp.StatusCode, body))
}

func (a *typedApp) checkCloses() {
	closeOf := func(c *typedClient) sdk.CloseError {
		err := harness.WaitNext(a.t, "the session's end", &c.ended)
		closed, ok := errors.AsType[*sdk.CloseError](err)
		if !ok {
			a.t.Fatalf("the session has ended with %v, want a close code", err)
		}
		return *closed
	}

	a.expect("a refused join", closeOf(joinTyped(a.t, a.node, a.App, "bob", "bag:ann")), sdk.CloseError{Code: 4600, Reason: "not-your-bag"})

	garbler := joinTyped(a.t, a.node, a.App, "ann", "bag:ann")
	harness.Check(a.t, garbler.session.Send([]byte("hello")))
	a.expect("an invalid message", closeOf(garbler), sdk.CloseError{Code: 4600, Reason: "invalid-message"})

	stale := joinTyped(a.t, a.node, a.App, "ann", "bag:ann")
	harness.Check(a.t, stale.session.Send([]byte(`{"page":"old","life":"earlier","n":2,"settled":0,"call":"add","input":"ghost"}`)))
	a.expect("a call for an earlier room", closeOf(stale), sdk.CloseError{Code: 4600, Reason: "deleted"})

	a.expect("the call that deletes", a.ann.call("burn", nil), typedOutcome{})
	a.expect("a client that stays", closeOf(a.ann), sdk.CloseError{Code: wire.CodeRoomNotFound, Reason: "Room deleted"})
	a.expect("the field deleted", a.ann.isDeleted, true)
}
