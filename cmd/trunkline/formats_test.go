package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// releasedNode runs the current code on the files that a release has written.
type releasedNode struct {
	*testNode
	files *formats.Files
	api   *admin.Client
}

var releasedGame = wire.AppIDOf(formats.Secret("game")).String()

func startReleased(t *testing.T, f *formats.Files, dataDir string, flags ...string) releasedNode {
	t.Helper()
	args := []string{"serve", "--config", f.Path("trunkline.yaml"), "--key-file", f.Path("cluster.key"), "--data-dir", dataDir}
	n := startNode(t, append(args, flags...)...)
	api, err := admin.NewClient(n.adminURL(), "", httpClient.Transport)
	if err != nil {
		t.Fatal(err)
	}
	return releasedNode{n, f, api}
}

// Rule 29.2: What a release has stored opens whole: the data directory, snapshots, the key file, the configuration file,
// `logins.db`, `usage.db` and stored rooms.
func TestDataDirectoryOfEveryReleaseOpens(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		t.Run(release.Commit, func(t *testing.T) {
			t.Parallel()
			f := formats.Unpack(t, release.Commit)
			n := startReleased(t, f, f.Path("data"))
			n.checkConfigAndKey(t)
			n.checkTable(t, release)
			for _, token := range f.Tokens {
				n.checkLogin(t, token)
			}
			if release.Minor <= 8 {
				n.checkGuestsRemain(t)
			}
			n.checkTokens(t)
		})
	}
}

// The snapshot goes into a new node, as after the loss of a cluster.
//
// Proves rule 29.2.
func TestSnapshotOfEveryReleaseRestores(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		t.Run(release.Commit, func(t *testing.T) {
			t.Parallel()
			f := formats.Unpack(t, release.Commit)
			n := startReleased(t, f, f.Path("new"))
			n.stop(t)
			var got snapshotOutput
			if err := json.Unmarshal([]byte(n.mustRun(t, "", "snapshot", "inspect", f.Path("table.snap"), "--json")), &got); err != nil {
				t.Fatal(err)
			}
			if got.Cluster != "fixture" || got.Apps != len(f.Apps) || got.Rooms != len(f.Rooms) {
				t.Errorf("inspect: %+v", got)
			}
			n.mustRun(t, "", "snapshot", "restore", f.Path("table.snap"), "--data-dir", f.Path("new"), "--yes")
			n = startReleased(t, f, f.Path("new"))
			n.checkTable(t, release)
			n.checkLogin(t, f.Tokens[2]) // the name of an anonymous user needs only the table
			n.checkTokens(t)
		})
	}
}

// The release declared both apps, and "deleted" was then deleted. Only the stored record of the declaration keeps it from coming back.
//
// Proves rule 29.2.
func TestDeclaredAppsOfEveryReleaseStayAsTheyWere(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		if release.Level < 6 { // these releases cannot declare an app
			continue
		}
		for _, app := range []string{"typed", "deleted"} {
			t.Run(release.Commit+"/"+app, func(t *testing.T) {
				t.Parallel()
				f := formats.Unpack(t, release.Commit)
				testenv.Check(t, os.WriteFile(f.Path("secret"), []byte(formats.Secret(app)), 0o600))
				n := startReleased(t, f, f.Path("data"), "--declare-app", app, "--declare-app-secret-file", f.Path("secret"))
				if app == "deleted" {
					n.err.await(t, "stays deleted")
				}
				n.checkTable(t, release)
			})
		}
	}
}

func (n releasedNode) checkConfigAndKey(t *testing.T) {
	t.Helper()
	s, err := n.api.Status(t.Context())
	if err != nil || s.NodeID != "n1" || s.Region != "eu-west" || s.PublicURL != "https://edge.example.com" || s.AppsMode != "open" || s.TLS != "off" {
		t.Errorf("status %+v, %v", s, err)
	}
	if keys := n.mustRun(t, "", "key", "status"); n.files.Key == "" || !strings.Contains(keys, n.files.Key) {
		t.Errorf("secret %q is missing from:\n%s", n.files.Key, keys)
	}
}

func (n releasedNode) checkTable(t *testing.T, release formats.Release) {
	t.Helper()
	want := slices.Clone(n.files.Apps)
	for i := range want {
		if !want[i].Listed {
			want[i].Secrets = []string{want[i].ID} // format 1 omits this secret
		}
	}
	apps, err := n.api.Apps(t.Context())
	gotText, _ := json.Marshal(apps)
	wantText, _ := json.Marshal(want)
	wantApps, wantRooms := 4, 5
	if release.Level >= 3 {
		wantApps, wantRooms = 6, 9
		n.checkRoutesAndReminders(t)
	}
	if release.Level >= 4 {
		wantApps, wantRooms = 8, 17
	}
	if release.Level >= 5 {
		wantRooms = 37
	}
	if release.Level >= 6 {
		wantApps, wantRooms = 9, 38
	}
	if release.Level >= 7 {
		wantApps, wantRooms = 11, 40
	}
	if release.Minor >= 8 {
		wantApps, wantRooms = 12, 46
	}
	if release.Minor >= 9 {
		wantApps, wantRooms = 14, 60
	}
	if err != nil || len(apps) != wantApps || string(gotText) != string(wantText) {
		t.Errorf("apps: %v\n got %s\nwant %s", err, gotText, wantText)
	}
	list, err := n.api.Rooms(t.Context(), "", "", admin.MaxPage)
	var rooms []formats.Room
	for _, r := range list.Rooms {
		rooms = append(rooms, formats.Room{AppID: r.App, Room: r.Room, BackendName: r.BackendName, Tainted: r.Tainted, Backend: r.Backend, Epoch: r.Epoch})
	}
	if err != nil || len(rooms) != wantRooms || !slices.Equal(rooms, n.files.Rooms) {
		t.Errorf("rooms: %v\n got %+v\nwant %+v", err, rooms, n.files.Rooms)
	}
	if s, err := n.api.ClusterStatus(t.Context()); err != nil || s.Cluster != "fixture" || s.Level != placement.MaxLevel { // a lone node raises it at once
		t.Errorf("cluster %q at level %d, %v", s.Cluster, s.Level, err)
	}
	if release.Level >= 4 {
		n.checkAppsKeepTheirStores(t)
	}
	if release.Level < 2 {
		return
	}
	if l, err := n.api.Bans(t.Context(), releasedGame); err != nil || len(l.Bans) != 1 || l.Bans[0].User != "eve" || l.Bans[0].Reason != "spam" {
		t.Errorf("bans %+v, %v", l, err)
	}
	hook, err := n.api.Webhook(t.Context(), wire.AppIDOf(formats.Secret("quiet")).String())
	if err != nil || hook.Origin != "https://hooks.example.invalid" || !slices.Equal(hook.Kinds, []string{"joined", "left"}) {
		t.Errorf("webhook %+v, %v", hook, err)
	}
}

// checkGuestsRemain logs in to an app that lists no login method, which meant guests up to 0.8.0.
func (n releasedNode) checkGuestsRemain(t *testing.T) {
	t.Helper()
	api := sdk.API{URL: "http://" + n.ports.Client[0], App: wire.AppIDOf(formats.Secret("quiet")).String(), HTTPClient: httpClient}
	if _, err := api.LoginAnonymous(t.Context()); err != nil {
		t.Errorf("a guest cannot log in: %v", err)
	}
}

// checkLogin checks that the node knows the name of a token's user.
func (n releasedNode) checkLogin(t *testing.T, token string) {
	t.Helper()
	var want, got struct{ ID, Name, Type string }
	claims, _ := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	_ = json.Unmarshal(claims, &want)
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("http://%s/%s/users/%s", n.ports.Client[0], releasedGame, want.ID), nil)
	req.Header.Set("Authorization", formats.Secret("game-2"))
	resp, err := httpClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&got); err != nil || got != want || got.Name == "" {
		t.Errorf("%s: user %+v, want %+v", resp.Status, got, want)
	}
}

// checkTokens attaches a backend with each kind of secret. It then creates rooms with a token that is signed with that secret,
// and with the tokens that the release has issued.
func (n releasedNode) checkTokens(t *testing.T) {
	t.Helper()
	for _, c := range []struct{ app, secret string }{{"game", "game"}, {"game", "game-3"}, {"unlisted", "unlisted"}, {"late", "late"}} {
		app, secret := wire.AppIDOf(formats.Secret(c.app)).String(), sdk.Secret(formats.Secret(c.secret))
		stop := n.attach(t, secret)
		token, err := sdk.IssueToken(secret, sdk.UserToken{User: "bob", App: app})
		if err != nil {
			t.Fatal(err)
		}
		tokens := []string{token}
		if c.secret == "game" {
			tokens = append(tokens, n.files.Tokens...)
		}
		for i, token := range tokens {
			api := sdk.API{URL: "http://" + n.ports.Client[0], App: app, HTTPClient: httpClient}
			if _, err := api.Create(t.Context(), token, nil); err != nil {
				t.Errorf("secret %s, token %d: %v", c.secret, i, err)
			}
		}
		stop()
	}
}

func (n releasedNode) attach(t *testing.T, secret sdk.Secret) (stop func()) {
	t.Helper()
	attached, ended := make(chan struct{}, 8), make(chan error, 1)
	b, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: n.ports.Tunnel, Secret: secret, Plain: true, OnAttached: func(string) { attached <- struct{}{} },
	}, sdk.Handlers{Message: func(*sdk.Room, *sdk.Session, []byte) {}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- b.Run(ctx) }()
	select {
	case <-attached:
	case err := <-ended:
		t.Fatalf("the backend has ended: %v", err)
	}
	return func() {
		cancel()
		<-ended
	}
}
