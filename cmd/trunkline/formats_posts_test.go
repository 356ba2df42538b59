package main

import (
	"context"
	"io"
	"math"
	"net/http"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// storedView is what a formats.Backend answers.
type storedView struct{ items, kind string }

func storedRoomID(t *testing.T, b formats.Backend, name string) wire.RoomID {
	t.Helper()
	id, err := wire.RoomOf(wire.AppIDOf(b.Secret), name)
	testenv.Check(t, err)
	return id
}

// checkStoredPosts sends no request to a sender, so only its stored reminder can load it. It ends the use of the room "shop:till".
func (n releasedNode) checkStoredPosts(t *testing.T, app, token string, b formats.Backend) {
	t.Helper()
	for room, want := range map[string]storedView{
		storedRoomID(t, b, "shop:till").String(): {"early from paid;first from owing;late from owing;", "shop"}, // an ID selects no kind
		"heir":                                   {"late from shop:closed;", ""},
	} {
		view := func(ctx context.Context) (storedView, error) { return n.viewStoredRoom(ctx, app, token, room) }
		pollAdmin(t, "the post to "+room+" of "+app, view, func(got storedView) bool { return got == want })
	}

	checkSenders(t, b, "shop:till", map[string]uint64{"paid": 1, "owing": 2})
}

func (n releasedNode) viewStoredRoom(ctx context.Context, app, token, room string) (storedView, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.ports.Client[0]+"/rooms/"+room, nil)
	if err != nil {
		return storedView{}, err
	}
	req.Host = app + ".example.com"
	req.Header.Set("Authorization", "Bearer "+token)

	resp, err := httpClient.Do(req)
	if err != nil {
		return storedView{}, err
	}
	defer resp.Body.Close()
	items, err := io.ReadAll(resp.Body)
	return storedView{string(items), resp.Header.Get("Kind")}, err
}

// checkSenders compares the counter of each sender's last post, by which a room knows a duplicate. It fences the room's backend.
func checkSenders(t *testing.T, b formats.Backend, room string, want map[string]uint64) {
	t.Helper()
	bucket, closeBucket, err := b.OpenBucket()
	testenv.Check(t, err)
	defer closeBucket()
	_, state, err := store.Open(t.Context(), bucket, storedRoomID(t, b, room), math.MaxUint64)
	testenv.Check(t, err)

	got := map[wire.RoomID]uint64{}
	for _, sender := range state.Senders.List {
		got[sender.Room] = sender.Last.Counter
	}
	for name, counter := range want {
		if len(got) != len(want) || got[storedRoomID(t, b, name)] != counter {
			t.Errorf("%s has the senders %+v, want %v", room, state.Senders, want)
		}
	}
}

func (n releasedNode) checkStoredDeadLetter(t *testing.T, app string) {
	t.Helper()
	got, err := n.api.DeadLetters(t.Context(), wire.AppIDOf(formats.Secret(app)).String(), "bounced", admin.DeadLetterRequest{})
	if err != nil || len(got.List) != 1 {
		t.Fatalf("the dead letters of %s: got %+v, %v", app, got, err)
	}
	if l := got.List[0]; l.Target != "picky" || l.Reason != "refused" || string(l.Data) != "unwanted" {
		t.Errorf("the dead letter of %s is %+v", app, l)
	}
}

// checkStoredHome needs the room "due" to be loaded.
func (n releasedNode) checkStoredHome(t *testing.T, b formats.Backend) {
	t.Helper()
	why, err := n.api.ExplainRoom(t.Context(), admin.Filter{App: wire.AppIDOf(b.Secret).String(), Room: "due"})
	if err != nil || why.Room.Home.Region != "syd" {
		t.Errorf("the room has the home %+v, want syd: %v", why.Room.Home, err)
	}
}

// Proves rule 29.2.
func TestTombstoneOfEveryReleaseKeepsItsSenders(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		if release.Level < 5 { // these releases have no posts
			continue
		}

		f := formats.Unpack(t, release.Commit)
		for _, app := range storedApps {
			checkSenders(t, formats.Backend{Secret: formats.Secret(app), Store: f.Path("stores", app)}, "shop:closed", map[string]uint64{"paid": 2})
		}
	}
}

// Proves rule 29.2.
func TestUnsentPostOfEveryReleaseKeepsItsRegion(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		if release.Level < 7 { // their posts have no region
			continue
		}

		f := formats.Unpack(t, release.Commit)
		for _, app := range storedApps {
			id := storedRoomID(t, formats.Backend{Secret: formats.Secret(app)}, "owing")
			_, state, err := store.Open(t.Context(), store.Dir(f.Path("stores", app)), id, math.MaxUint64)
			if posts := state.Outbox.Posts; err != nil || len(posts) != 1 || posts[0].Region != "syd" {
				t.Errorf("%s of %s: got %+v, %v", app, release.Commit, posts, err)
			}
		}
	}
}
