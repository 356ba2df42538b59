package sdktest_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/sdktest"
	"github.com/trunkline-edge/trunkline/wire"
)

// regionalLobby tells each player their region and version, and posts each message to the room "match" in that region.
func regionalLobby() sdk.Handlers {
	return sdk.Handlers{
		Save: func(*sdk.Room) ([]byte, error) { return nil, nil },
		Join: func(_ *sdk.Room, s *sdk.Session) error { return s.Send([]byte(s.Info().Region + s.Info().Version)) },
		Message: func(r *sdk.Room, s *sdk.Session, data []byte) {
			if err := r.PostWith("match", data, sdk.PostOptions{Region: s.Info().Region}); err != nil {
				panic(err)
			}
		},
		Post: func(*sdk.Room, sdk.Post) error { return nil },
	}
}

func TestPlayersKeepTheirRegionsThroughACrash(t *testing.T) {
	t.Parallel()
	app := sdktest.Start(t, regionalLobby())
	players := map[string]*sdktest.Player{
		"syd": app.JoinFrom("syd", "lobby", "ann"), "fra": app.JoinFrom("fra", "lobby", "ann"), "local": app.Join("lobby", "bob"),
	}
	expectJoins := func(when string) {
		for region, p := range players {
			if got := p.Next(); got != region {
				t.Errorf("%s the crash, the player in %s joined from %q", when, region, got)
			}
		}
	}
	expectJoins("before")
	app.Crash()
	expectJoins("after")
}

func TestKitListsEachPostOnceWithItsRegion(t *testing.T) {
	t.Parallel()
	app := sdktest.Start(t, regionalLobby())
	app.JoinFrom("syd", "lobby", "ann").Send("a")
	app.Crash()
	app.Do("lobby", func(r *sdk.Room) {
		for _, region := range []string{"a\nb", "\xff", strings.Repeat("r", 65)} {
			posted := r.PostWith("top", nil, sdk.PostOptions{Region: region})
			checked := r.CheckPosts(sdk.OutgoingPost{Target: "top", Region: region})
			if !errors.Is(posted, wire.ErrRegion) || !errors.Is(checked, wire.ErrRegion) {
				t.Errorf("the region %q got %v and %v", region, posted, checked)
			}
		}
		if err := r.Post("top", []byte("b")); err != nil {
			t.Error(err)
		}
	})
	app.AwaitPosts()

	want := []sdk.OutgoingPost{{Target: "match", Data: []byte("a"), Region: "syd"}, {Target: "top", Data: []byte("b")}}
	if got := app.Posts(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
