//go:build e2e

package real

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// crashingBackend stores each room's messages, and stops in a handler of the room "guilty": for the message "message", for the user
// "mallory", for a request with ?stop, for any alarm or the post "post", for a room that has had the message "load" or "save", and at
// the release after a request with ?mark. Before that, it emits "stops" with the handler in Room. Fault is "exit", "none", or for JavaScript
// also "block".
type crashingBackend struct {
	Tunnels            []string
	Secret, Dir, Fault string
}

func (b *crashingBackend) stopIf(condition bool, r *sdk.Room, handler string, n int) {
	if condition && r.Name() == "guilty" && b.Fault != "none" {
		harness.Emit(harness.Event{Op: "stops", Room: handler, N: n})
		os.Exit(70)
	}
}

func (b *crashingBackend) Run() error {
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: b.Tunnels, Plain: true, Secret: sdk.Secret(b.Secret), Store: store.Dir(b.Dir),
		OnAttached: func(string) { harness.Emit(harness.Event{Op: "attached"}) },
	}, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			r.Data = string(r.Saved())
			b.stopIf(strings.Contains(r.Data.(string), "load;"), r, "load", 0)
			return nil
		},
		Join: func(r *sdk.Room, s *sdk.Session) error {
			b.stopIf(s.User() == "mallory", r, "join", 0)
			return nil
		},
		Message: b.message,
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			b.stopIf(req.URL.Query().Has("stop"), r, "request", 0)
			if req.URL.Query().Has("mark") {
				r.Data = r.Data.(string) + "release;"
			}
			if req.URL.Query().Has("release") {
				r.Release()
			}
			fmt.Fprint(w, r.Data)
		},
		Alarm: func(r *sdk.Room, info sdk.AlarmInfo) error {
			b.stopIf(true, r, "alarm", info.Retries)
			return nil
		},
		Post: func(r *sdk.Room, post sdk.Post) error {
			b.stopIf(string(post.Data) == "post", r, "post", 0)
			r.Data = r.Data.(string) + string(post.Data) + ";"
			return nil
		},
		PostFailed: func(r *sdk.Room, f sdk.PostFailure) { r.Data = fmt.Sprintf("%s%s %s;", r.Data, f.Data, f.Reason) },
		Gone:       func(r *sdk.Room) { b.stopIf(strings.Contains(r.Data.(string), "release;"), r, "release", 0) },
		Save: func(r *sdk.Room) ([]byte, error) {
			b.stopIf(strings.Contains(r.Data.(string), "save;"), r, "save", 0)
			return []byte(r.Data.(string)), nil
		},
	})
	if err != nil {
		return err
	}
	return backend.Run(context.Background())
}

func (b *crashingBackend) message(r *sdk.Room, _ *sdk.Session, data []byte) {
	text := string(data)
	b.stopIf(text == "message", r, "message", 0)
	switch text {
	case "alarm":
		_ = r.SetAlarm(time.Now())
	case "tell":
		for _, post := range []string{"before", "post", "after"} {
			_ = r.Post("guilty", []byte(post))
		}
	case "slow":
		time.Sleep(20 * time.Millisecond) // the length of a slow handler
	}
	r.Data = r.Data.(string) + text + ";"
}
