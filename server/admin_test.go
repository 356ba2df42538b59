package server

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const secretA = "a secret of the first app"

var appA, appB = wire.AppIDOf(secretA), wire.AppIDOf("a secret of the second app")

func errOf[T any](_ T, err error) error { return err }

func TestInvalidAdminRequestsAreRejected(t *testing.T) {
	_, c := startNode(t)
	ctx := t.Context()
	if _, err := c.CreateApp(ctx, admin.CreateAppRequest{Secret: secretA}); err != nil {
		t.Fatal(err)
	}
	var failed *admin.Failure
	for name, tc := range map[string]struct {
		err  error
		want int
	}{
		"no such app":     {c.DeleteApp(ctx, appB.String()), 404},
		"bad app id":      {c.DeleteApp(ctx, "xyz"), 400},
		"last secret":     {c.RemoveSecret(ctx, appA.String(), appA.String()), 400},
		"bad fingerprint": {c.RemoveSecret(ctx, appA.String(), "abc"), 400},
		"exists":          {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Secret: "a secret of the first app"})), 409},
		"weak":            {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Secret: "dev-secret"})), 400},
		"too long":        {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Secret: strings.Repeat("x", 1025)})), 400},
		"long name":       {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Settings: admin.Settings{Name: strings.Repeat("x", 129)}})), 400},
		"odd name":        {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Settings: admin.Settings{Name: "a\x1b[2J"}})), 400},
		"negative":        {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Settings: admin.Settings{MaxRooms: -1}})), 400},
		"too big":         {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Settings: admin.Settings{MaxMessage: 16 << 20}})), 400},
		"negative body":   {errOf(c.CreateApp(ctx, admin.CreateAppRequest{Settings: admin.Settings{MaxBody: -1}})), 400},
		"bad room":        {errOf(c.FindRoom(ctx, "", strings.Repeat("x", 65))), 400},
		"bad limit":       {errOf(c.Rooms(ctx, "", "", admin.MaxPage+1)), 400},
		"bad after":       {errOf(c.Rooms(ctx, "", "x", 1)), 400},
		"odd node":        {errOf(c.ForceRemove(ctx, "N 1")), 400},
		"odd key":         {c.DropKey(ctx, "a b"), 400},
		"long key":        {errOf(c.UseKey(ctx, strings.Repeat("k", 65))), 400},
		"long secret":     {errOf(c.AddKey(ctx, admin.AddKeyRequest{Secret: strings.Repeat("s", 1025)})), 400},
	} {
		if !errors.As(tc.err, &failed) || failed.Status != tc.want || failed.Message == "" {
			t.Errorf("%s: %v, want status %d with a message", name, tc.err, tc.want)
		}
	}
	if _, err := c.CreateApp(ctx, admin.CreateAppRequest{Secret: "dev-secret", AllowWeakSecret: true}); err != nil {
		t.Errorf("allowed weak secret: %v", err)
	}
}

func TestEmptyListsAreNotNull(t *testing.T) {
	n, _ := startNode(t)
	for _, path := range []string{"apps", "backends", "rooms", "rooms/1", "cluster", "members", "keys", "raft/peers"} {
		if status, body := n.api.Port.ServeForwarded(t.Context(), "/v1/"+path); status != http.StatusOK || bytes.Contains(body, []byte("null")) {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
}

func TestClusterSecretIsRotated(t *testing.T) {
	_, c := startNode(t)
	ctx := t.Context()
	before, err := c.Keys(ctx)
	if err != nil {
		t.Fatal(err)
	}
	added, err := c.AddKey(ctx, admin.AddKeyRequest{})
	if err := errors.Join(err, errOf(c.UseKey(ctx, added.ID)), c.DropKey(ctx, before.Keys[0].ID)); err != nil {
		t.Fatal(err)
	}
	if after, err := c.Keys(ctx); err != nil || len(after.Keys) != 1 || after.Members[0].Primary != added.ID {
		t.Errorf("keys after the rotation: %+v, %v", after, err)
	}
}

func TestWhitespaceInAPinnedLoginDoesNotCountTowardItsLimit(t *testing.T) {
	n, _ := startNode(t)
	app := wire.AppIDOf(secretA)
	padded := `{"pinnedLogin":{"anonymous":{` + strings.Repeat(" ", placement.MaxLogin) + `}}}`
	for _, call := range [][2]string{
		{"POST /v1/apps", `{"secret":"` + secretA + `","allowWeakSecret":true,"settings":` + padded + `}`},
		{"PATCH /v1/apps/" + app.String(), padded},
		{"PATCH /v1/apps/" + app.String(), `{"maxRooms":5}`},
	} {
		status, _, body := callAdmin(t, n, call[0], http.Header{}, call[1])
		stored, _ := n.cluster.Table().App(app)
		if status >= http.StatusBadRequest || string(stored.Settings.PinnedLogin) != `{"anonymous":{}}` {
			t.Errorf("%s: got %d %s, and the table has %.64q", call[0], status, body, stored.Settings.PinnedLogin)
		}
	}
}
