//go:build e2e

package main

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// typedSync is a typed room's response to a sync.
type typedSync struct {
	Sync, Version int
	Life          string
	View, Replies any
}

// Proves rule 29.2.
func TestTypedRoomsOfEveryReleaseContinue(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node")
	if _, err := os.Stat("../../sdk/js/node_modules"); err != nil {
		testenv.SkipOrFail(t, "sdk/js has no node_modules; run npm ci there")
	}
	for _, release := range formats.Releases {
		if release.Level < 6 { // these releases have no typed rooms
			continue
		}
		t.Run(release.Commit, func(t *testing.T) {
			f := formats.Unpack(t, release.Commit)
			want := typedSync{
				Sync:    3,
				View:    json.RawMessage(`{"alarmAt":` + farAlarm + `,"items":["sword"],"joins":1,"online":["ann"]}`),
				Replies: json.RawMessage(`[{"n":2,"value":1}]`),
			}
			saved, err := readBag(t, f, "ann")
			testenv.Check(t, err)
			testenv.Check(t, json.Unmarshal([]byte(saved), &struct{ Life, Version any }{&want.Life, &want.Version}))

			n := startReleased(t, f, f.Path("data"))
			testenv.Go(t, func(ctx context.Context) error {
				cmd := exec.CommandContext(ctx, "node", "../../test/formats/testdata/typed.mjs", "../..", "stored", n.ports.Tunnel[0], f.Path("typed"))
				cmd.Env, cmd.Stderr = append(os.Environ(), "APP_SECRET="+formats.Secret("typed")), os.Stderr
				return cmd.Run()
			})

			// Nobody joins the sender, so only its stored reminder can load it.
			target := func(context.Context) (string, error) { return readBag(t, f, "eve") }
			pollAdmin(t, "the retried post", target, func(saved string) bool { return strings.Contains(saved, `"items":["gift from bag:bob"]`) })
			checkSameJSON(t, "bag:ann", []typedSync{n.syncBag(t, "ann")}, []typedSync{want})
		})
	}
}

func readBag(t *testing.T, f *formats.Files, user string) (string, error) {
	t.Helper()
	id := storedRoomID(t, formats.Backend{Secret: formats.Secret("typed")}, "bag:"+user)
	room, err := store.ReadRoom(t.Context(), store.Dir(f.Path("typed")), id.String())
	if err != nil {
		return "", err
	}
	return string(room.Content), nil
}

// syncBag reconnects as the client that generate.sh killed.
func (n releasedNode) syncBag(t *testing.T, user string) (got typedSync) {
	t.Helper()
	secret := formats.Secret("typed")
	token, err := sdk.IssueToken(sdk.Secret(secret), sdk.UserToken{User: user})
	testenv.Check(t, err)
	messages := make(chan string, 8)
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{"ws://" + n.ports.Client[0]}, App: wire.AppIDOf(secret).String(), Room: "bag:" + user, Token: token,
		OnMessage: func(data []byte) { messages <- string(data) },
	})
	testenv.Check(t, err)
	testenv.Go(t, client.Run)
	testenv.Check(t, client.Send([]byte(`{"page":"p","n":3,"settled":1}`)))

	for got.Sync == 0 {
		select {
		case message := <-messages:
			testenv.Check(t, json.Unmarshal([]byte(message), &got))
		case <-time.After(time.Minute):
			t.Fatal("the sync timed out")
		}
	}
	return got
}
