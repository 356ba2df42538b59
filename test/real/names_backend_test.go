//go:build e2e

package real

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// namesBackend runs two backends whose handlers only report what they see. The kind wallet and the outer handlers add each call to their
// room's content, under their own name. A bank receives their posts, and a courier posts to them.
type namesBackend struct {
	Tunnel, Secret string
	Dir            string // empty for no store
	HasOuter       bool
}

// The sets of handlers.
const outerSet, walletSet, bankSet, courierSet = "outer", "wallet", "bank", "courier"

// handlerRun is what a handler of a namesBackend has seen.
type handlerRun struct {
	Set, Handler   string
	ID, Name, Kind string // of the room
	Call           string // the text of a roomCall
	ByID           bool
	Content        string // what a room has loaded, or a bank has received
	From, FromKind string
}

func (run handlerRun) report(r *sdk.Room) {
	run.ID, run.Name, run.Kind = r.ID().String(), r.Name(), r.Kind()
	text, _ := json.Marshal(run) // cannot fail for strings
	harness.Emit(harness.Event{Op: "run", Text: string(text)})
}

func (b *namesBackend) Run() error {
	var handlers sdk.Handlers
	if b.HasOuter {
		handlers = b.recorder(outerSet)
	}
	handlers.Kinds = map[string]sdk.Handlers{walletSet: b.recorder(walletSet), bankSet: bankHandlers(), courierSet: courierHandlers()}

	var running errgroup.Group
	for _, name := range []string{"a", "b"} {
		cfg := sdk.BackendConfig{
			Addrs: []string{b.Tunnel}, Plain: true, Secret: sdk.Secret(b.Secret), BackendName: name,
			OnAttached: func(string) { harness.Emit(harness.Event{Op: "attached"}) },
		}
		if b.Dir != "" {
			cfg.Store = store.Dir(b.Dir)
		}
		cfg.NoStore = cfg.Store == nil
		backend, err := sdk.NewBackend(cfg, handlers)
		if err != nil {
			return err
		}
		running.Go(func() error { return backend.Run(context.Background()) })
	}
	return running.Wait()
}

func saveText(r *sdk.Room) ([]byte, error) {
	text, _ := r.Data.(string)
	return []byte(text), nil
}

func (b *namesBackend) recorder(set string) sdk.Handlers {
	write := func(r *sdk.Room, call string) []byte {
		r.Data = fmt.Sprintf("%s %s=%s", r.Data, set, call)
		return []byte(r.Data.(string))
	}
	handlers := sdk.Handlers{
		Load: func(r *sdk.Room) error {
			r.Data = string(r.Saved())
			handlerRun{Set: set, Handler: "load", Content: string(r.Saved())}.report(r)
			return nil
		},
		NewRoom: func(r *sdk.Room, _ string, _ []byte) error {
			r.Data = ""
			handlerRun{Set: set, Handler: "load"}.report(r)
			return nil
		},
		Join: func(r *sdk.Room, s *sdk.Session) error {
			handlerRun{Set: set, Handler: "join", Call: s.User(), ByID: s.JoinedByID()}.report(r)
			if strings.HasSuffix(s.User(), ".refuse") {
				return &sdk.CloseError{Code: codeRefusedAsAsked, Reason: "refused as asked"}
			}
			_ = s.Send(write(r, s.User())) // fails only if the session has ended
			return nil
		},
		Leave: func(r *sdk.Room, _ *sdk.Session) { handlerRun{Set: set, Handler: "leave"}.report(r) },
		Request: func(r *sdk.Room, w http.ResponseWriter, _ *http.Request, caller sdk.Caller) {
			handlerRun{Set: set, Handler: "request", Call: caller.User, ByID: caller.ByID}.report(r)
			content := write(r, caller.User)
			if err := act(r, set, caller.User); err != nil { // the room is leaving
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			_, _ = w.Write(content)
		},
		Post: func(r *sdk.Room, post sdk.Post) error {
			handlerRun{Set: set, Handler: "post", Call: string(post.Data)}.report(r)
			write(r, string(post.Data))
			return nil
		},
	}
	if b.Dir != "" {
		handlers.Save = saveText
	}
	return handlers
}

// act does what a request asks for besides the write.
func act(r *sdk.Room, set, call string) error {
	switch parseCall(call).action {
	case "pay", "owe":
		return r.Post("bank:"+call, []byte(set+"="+call))
	case "release":
		return r.Release()
	case "delete":
		return r.Delete()
	}
	return nil
}

// bankHandlers never confirm the post of the action "owe", which therefore stays in its sender's outbox.
func bankHandlers() sdk.Handlers {
	return sdk.Handlers{
		Post: func(r *sdk.Room, post sdk.Post) error {
			handlerRun{Set: bankSet, Handler: "post", Content: string(post.Data), From: post.From, FromKind: post.Kind}.report(r)
			if strings.HasSuffix(string(post.Data), ".owe") {
				return &sdk.CloseError{Code: 4100, Reason: "later"}
			}
			return nil
		},
		Save: saveText,
	}
}

// courierHandlers post a request's call to the room in its body. An empty body releases the courier.
func courierHandlers() sdk.Handlers {
	return sdk.Handlers{
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, caller sdk.Caller) {
			target, err := io.ReadAll(req.Body)
			if len(target) > 0 {
				err = r.Post(string(target), []byte(caller.User))
			} else if err == nil {
				err = r.Release()
			}
			if err != nil {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		},
		PostFailed: func(r *sdk.Room, f sdk.PostFailure) {
			handlerRun{Set: courierSet, Handler: "postFailed", Call: string(f.Data), Content: fmt.Sprint(f.Reason, ": ", f.Detail)}.report(r)
		},
		Save: saveText,
	}
}
