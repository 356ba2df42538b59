package sdktest_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/sdktest"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// league has matches that report their winner and end, profiles that pass each win on, and a list of the winners.
func league() sdk.Handlers {
	withText := func(h sdk.Handlers) sdk.Handlers {
		h.Load = func(r *sdk.Room) error {
			r.Data = string(r.Saved())
			return nil
		}
		h.NewRoom = func(r *sdk.Room, _ string, data []byte) error {
			r.Data = string(data)
			return nil
		}
		h.Save = func(r *sdk.Room) ([]byte, error) { return []byte(r.Data.(string)), nil }
		return h
	}
	return sdk.Handlers{Kinds: map[string]sdk.Handlers{
		"match": withText(sdk.Handlers{
			Message: func(r *sdk.Room, s *sdk.Session, _ []byte) {
				if err := errors.Join(r.Post("profile:"+s.User(), nil), r.Delete()); err != nil {
					panic(err)
				}
			},
			PostFailed: func(r *sdk.Room, f sdk.PostFailure) { r.Data = string(f.Reason) + ": " + f.Detail },
		}),
		"profile": withText(sdk.Handlers{
			Post: func(r *sdk.Room, post sdk.Post) error { return r.Post("top", []byte(post.From)) },
		}),
		"top": withText(sdk.Handlers{
			Post: func(r *sdk.Room, post sdk.Post) error {
				r.Data = r.Data.(string) + post.From + " has won " + string(post.Data) + ";"
				return nil
			},
		}),
	}}
}

func textOf(app *sdktest.App, room string) (text string) {
	app.Do(room, func(r *sdk.Room) { text = r.Kind() + " " + r.Data.(string) })
	return text
}

func TestPostsOfADeletedRoomPassThroughSeveralKinds(t *testing.T) {
	t.Parallel()
	app := start(t, league(), sdktest.Config{Backend: sdk.BackendConfig{SaveEvery: time.Hour}})
	app.Join("match:1", "ann").Send("win")
	app.AwaitPosts()
	app.Crash()
	if got, want := textOf(app, "top"), "top profile:ann has won match:1;"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPostFailedKeepsOnlyThePostsThatItAsksFor(t *testing.T) {
	t.Parallel()
	handlers := league()
	match := handlers.Kinds["match"]
	match.Post = func(*sdk.Room, sdk.Post) error { return &sdk.CloseError{Code: 4600} }
	match.PostFailed = func(r *sdk.Room, f sdk.PostFailure) {
		r.Data = r.Data.(string) + string(f.Data) + ";"
		if string(f.Data) == "keep" {
			r.KeepFailedPost()
		}
	}
	handlers.Kinds["match"] = match

	bucket := store.Dir(t.TempDir())
	app := start(t, handlers, sdktest.Config{Backend: sdk.BackendConfig{Store: bucket}})
	app.Do("match:1", func(r *sdk.Room) {
		testenv.Check(t, errors.Join(r.Post("match:2", []byte("keep")), r.Post("match:2", []byte("drop"))))
	})
	app.AwaitPosts()

	room, err := store.ReadRoom(t.Context(), bucket, "match:1")
	if err != nil || string(room.Content) != "keep;drop;" || room.DeadLetters != 1 {
		t.Errorf("got %+v and %v", room, err)
	}
}

func TestCreatedRoomKeepsItsKindThroughACrash(t *testing.T) {
	t.Parallel()
	app := start(t, league(), sdktest.Config{})
	room := app.Create("ann", []byte("match:desert:2"))
	app.Crash()
	if got, want := textOf(app, room), "match desert:2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestUnknownKindIsRefusedToPlayersAndCreators(t *testing.T) {
	t.Parallel()
	const reason = `unknown kind of room "mtach"`
	app := start(t, league(), sdktest.Config{})
	_, err := app.TryJoin("mtach:1", sdk.UserToken{User: "ann"})
	if closed, ok := errors.AsType[*sdk.CloseError](err); !ok || closed.Code != 4000 || !strings.Contains(closed.Reason, reason) {
		t.Errorf("the player got %v", err)
	}

	token, err := sdk.IssueToken(app.Access.Secret, sdk.UserToken{User: "ann"})
	testenv.Check(t, err)
	api := sdk.API{URL: app.Access.URL, App: wire.AppIDOf(string(app.Access.Secret)).String(), HTTPClient: app.Access.HTTPClient}
	if _, err := api.Create(t.Context(), token, []byte("mtach")); err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("the creator got %v", err)
	}
}

// The post arrives at the deleted room itself, which leaves it unhandled. The node then repeats it for the successor.
func TestDeletedRoomCanPostToItsSuccessor(t *testing.T) {
	t.Parallel()
	app := start(t, league(), sdktest.Config{})
	app.Do("top", func(r *sdk.Room) {
		r.Data = "last season;"
		testenv.Check(t, errors.Join(r.Post("top", []byte("again")), r.Delete()))
	})
	app.AwaitPosts()
	if got, want := textOf(app, "top"), "top top has won again;"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
