package sdktest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/sdktest"
)

const mebibyte = 1 << 20

func startFetching(t *testing.T, handlers sdk.Handlers) *sdktest.App {
	t.Parallel()
	return sdktest.StartWith(t, sdktest.Config{Handlers: func(sdk.FetchConfig) sdk.Handlers { return handlers }, Timeout: time.Minute})
}

// fetchText returns the status and the body of a response.
func fetchText(ctx context.Context, r *sdk.Room, target, path, body string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	resp, err := r.Fetch(target, req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, text), err
}

func roomOf(app *sdktest.App, name string) (room *sdk.Room) {
	app.Do(name, func(r *sdk.Room) { room = r })
	return room
}

func TestRoomFetchesInItsFirstAndLastHandlers(t *testing.T) {
	answers := make(chan string, 8)
	ask := func(r *sdk.Room, handler string) error {
		if r.Name() != "The Bag" {
			text, err := fetchText(context.Background(), r, "The Bag", "/items?from="+handler, "hi")
			answers <- fmt.Sprint(text, " ", err)
		}
		return nil
	}
	app := startFetching(t, sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, _ []byte) error { return ask(r, "NewRoom") },
		Load:    func(r *sdk.Room) error { return ask(r, "Load") },
		Gone:    func(r *sdk.Room) { _ = ask(r, "Gone") },
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, caller sdk.Caller) {
			body, _ := io.ReadAll(req.Body)
			fmt.Fprint(w, r.Name(), " ", caller.Server, " ", req.URL, " ", string(body))
		},
	})

	app.Create("ann", nil)
	if err := roomOf(app, "guild").Release(); err != nil {
		t.Fatal(err)
	}
	for _, handler := range []string{"NewRoom", "Load", "Gone"} {
		if got, want := <-answers, "200 The Bag true /items?from="+handler+" hi <nil>"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFetchCarriesBodiesUpToTheLimit(t *testing.T) {
	app := startFetching(t, sdk.Handlers{Request: func(_ *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
		_, _ = io.Copy(w, req.Body)
		fmt.Fprint(w, req.URL.RawQuery)
	}})
	guild, largest := roomOf(app, "guild"), strings.Repeat("0123456789abcdef", mebibyte/16)

	if got, err := fetchText(t.Context(), guild, "bag", "/", largest); got != "200 "+largest {
		t.Errorf("got %d bytes and %v", len(got), err)
	}
	if _, err := fetchText(t.Context(), guild, "bag", "/", largest+"x"); !errors.Is(err, sdk.ErrTooBig) {
		t.Errorf("a larger request: got %v", err)
	}
	if _, err := fetchText(t.Context(), guild, "bag", "/?x", largest); !strings.Contains(fmt.Sprint(err), "response's body exceeds the limit of 1 MiB") {
		t.Errorf("a larger response: got %v", err)
	}
	if got, err := fetchText(t.Context(), guild, "bag", "/../x", ""); !strings.HasPrefix(got, "400 ") {
		t.Errorf("a dot segment: got %q and %v", got, err)
	}
}

func TestRoomsThatWaitForEachOtherTimeOut(t *testing.T) {
	app := startFetching(t, sdk.Handlers{Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
		if r.Name() == "bag" {
			ctx, cancel := context.WithTimeout(req.Context(), 50*time.Millisecond)
			defer cancel()
			_, err := fetchText(ctx, r, "guild", "/", "")
			fmt.Fprint(w, errors.Is(err, context.DeadlineExceeded), " ", err)
		}
	}})

	app.Do("guild", func(r *sdk.Room) {
		got, err := fetchText(t.Context(), r, "bag", "/", "")
		if !strings.HasPrefix(got, `200 true fetch from room "bag" to room "guild": no answer in time`) {
			t.Errorf("got %q and %v", got, err)
		}
	})
}

func TestFetchEndsWhenItsRoomLeaves(t *testing.T) {
	begun, canceled := make(chan struct{}), make(chan struct{})
	app := startFetching(t, sdk.Handlers{Request: func(_ *sdk.Room, _ http.ResponseWriter, req *http.Request, _ sdk.Caller) {
		close(begun)
		<-req.Context().Done()
		close(canceled)
	}})
	guild := roomOf(app, "guild")
	go func() {
		<-begun
		_ = guild.Release()
	}()

	if _, err := fetchText(t.Context(), guild, "bag", "/", ""); !errors.Is(err, sdk.ErrGone) {
		t.Errorf("got %v", err)
	}
	<-canceled
}
