package hostroute

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

var testApp = wire.AppIDOf("s")

// newTestGuard gives each rule a route of its own.
func newTestGuard(t testing.TB, name string, rules ...string) (*Guard, error) {
	var app App
	for _, rule := range rules {
		route, err := New(testApp, []string{rule}, "", false)
		if err != nil {
			t.Fatal(err)
		}
		app = app.With(route)
	}
	room, _ := wire.RoomOf(testApp, name)
	return NewGuard(app.RoomRules, room)
}

// Proves rule 41.1.
func TestGuardFindsOtherRoomsInEverySpelling(t *testing.T) {
	id, _ := wire.RoomOf(testApp, "a/b c")
	for _, test := range []struct{ room, rules, allowed, refused string }{
		{"mine", "path:/{room}", "/ /mine /m%69ne/plan /mine//a%2Fb /mine?room=plan", `/plan /Mine //plan //mine/plan /\x/plan /mine/../plan /mine/%2e%2e%2fplan /%zz`},
		{
			"mine", "path:/docs/{room}", "/plan /docs /docs/ /docs/mine/plan /DOCS/mine /files/a%2Fb //files/a;b",
			`/docs/plan /DOCS/plan /d%6Fcs/plan /docs//plan //docs/plan /docs%2Fplan /docs\plan /docs;v=1/plan //x/docs/plan /x/..;/docs/plan /./docs/plan`,
		},
		{"mine", "path:/p/*/{room}", "/p/main/mine /p/plan", `/p/main/plan /p/main%2Fplan/mine /p/main\plan/mine /p/;/mine/plan`},
		{"mine", "path:/{room}/ws", "/mine/ws /plan/other", "/plan/ws /plan/ws#x /plan/ws;x /plan/ws%00 /plan/WS/"},
		{"mine", "path:/docs/{room} path:/{room}", "/mine /docs/mine", "/docs /docs/plan /DOCS/mine /plan/mine"},
		{"docs", "path:/{room} path:/docs/{room}", "/docs /docs/docs", "/docs/plan"},
		{"a/b c", "path:/{room} query:room", "/a%2Fb%20c?room=a%2Fb+c /" + id.String(), "/a /a/b%20c"},
		{
			"mine", "query:room", "/plan /?room= /?room=mine&room=m%69ne /?rooms=plan&my_room=plan&a[room]=plan&a=room",
			"/?room=plan /?room=mine&room=plan /?room=&room=plan /?ROOM=plan /?r%6Fom=plan /?room[]=plan /?room%5Bx%5D=plan /?[room]=plan " +
				"/?+room=plan /?room%00=plan /?a=1;room=plan /?room=mine;a /?room=%zz /?room[%zz]=plan /?room=%FF",
		},
		{"mine", "query:doc_id", "/?doc=plan&doc-id=plan", "/?doc.id=plan /?doc+id=plan /?doc[id=plan"},
		{"mine", "query:room path:/{room}", "/?room=mine /mine?room=mine", "/plan?room=mine /mine?room=plan"},
	} {
		guard, _ := newTestGuard(t, test.room, strings.Fields(test.rules)...)
		for targets, want := range map[string]bool{test.allowed: true, test.refused: false} {
			for target := range strings.FieldsSeq(targets) {
				if guard.Allows(target, nil) != want {
					t.Errorf("rules %s, room %s: %s is allowed: %v", test.rules, test.room, target, !want)
				}
			}
		}
	}
}

// Proves rule 41.1.
func TestGuardFindsOtherRoomsInHeaders(t *testing.T) {
	guard, _ := newTestGuard(t, "mine", "header:X-Room")
	if !guard.Allows("/", http.Header{"X-Room": {"mine"}, "X-Rooms": {"plan"}}) {
		t.Error("refused the token's own room")
	}
	for _, header := range []http.Header{{"X-Room": {"plan"}}, {"X-Room": {"mine", "plan"}}, {"X-Room": {"mine"}, "x_room": {"plan"}}, {"X.Room": {"plan"}}} {
		if guard.Allows("/", header) {
			t.Errorf("allowed %v", header)
		}
	}
}

func TestGuardNeedsAllRules(t *testing.T) {
	var rules []string
	for i := range wire.MaxRoomRules / 200 {
		rules = append(rules, fmt.Sprintf("query:%0200d", i))
	}
	if _, err := newTestGuard(t, "mine", rules...); err == nil {
		t.Error("accepted rules that do not fit into a frame")
	}
	if _, err := NewGuard(append(testApp[:], "query:a\nfuture:b"...), 1); err == nil {
		t.Error("accepted an unknown rule")
	}
}

func TestCommasSeparateRules(t *testing.T) {
	for value, want := range map[string]string{
		"query:room,header:X-Room":       "query:room|header:X-Room",
		" path:/{room} , ,query:a,":      "path:/{room}|query:a",
		"path:/a,b/{room},path:/{room}":  "path:/a,b/{room}|path:/{room}",
		"query:room,doc":                 "query:room|doc",
		"path:/{room}/ws,heder:X-Room":   "path:/{room}/ws|heder:X-Room",
		"path:/a,b/c:d/{room},query:doc": "path:/a,b/c:d/{room}|query:doc",
	} {
		if got := strings.Join(SplitRules([]string{value}), "|"); got != want {
			t.Errorf("%q: got %q, want %q", value, got, want)
		}
	}
}

func TestMistakesAreRefusedUnlessTheyAreStored(t *testing.T) {
	for _, spec := range []Spec{
		{Rules: []string{"query:room,header:X-Room"}},
		{Rules: []string{"path:/{room}/ws,query:room"}},
		{Rules: []string{"query:room;header:X-Room"}},
		{Rules: []string{"path:/{room}/ws;query:room"}},
		{DefaultRoom: ".."},
		{DefaultRoom: "."},
		{DefaultRoom: "a/../b"},
		{Rules: []string{"query:room", exclusiveMark}},
	} {
		if _, err := spec.Parse(testApp); err == nil {
			t.Errorf("accepted %+v", spec)
		}
		if _, err := New(testApp, spec.Rules, spec.DefaultRoom, false); err != nil {
			t.Errorf("%+v as a stored route: %v", spec, err)
		}
	}
	full := Spec{Rules: slices.Repeat([]string{"query:a"}, MaxRules), DefaultRoom: "..a", Exclusive: true}
	if route, err := full.Parse(testApp); err != nil || !route.Exclusive {
		t.Errorf("got %+v, %v", route, err)
	}
}

// The guard must refuse whatever the route itself would send to another room.
func FuzzGuard(f *testing.F) {
	f.Add("/docs/plan", "room=a+b&x=%")
	rules := []string{"path:/docs/*/{room}", "query:room"}
	guard, _ := newTestGuard(f, "mine", rules...)
	route, _ := New(testApp, rules, "", false)
	f.Fuzz(func(t *testing.T, path, query string) {
		name, _ := route.Room(path, query, nil)
		if guard.Allows(path+"?"+query, nil) && guard.isOther(name) && !strings.Contains(path, "?") {
			t.Errorf("allowed the room %q", name)
		}
	})
}
