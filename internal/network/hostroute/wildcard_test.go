package hostroute

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestFirstLabelNamesTheRoom(t *testing.T) {
	route := &Route{HostPerRoom: true, Host: "*.notes.example.com"}
	longest := strings.Repeat("a", 63)
	for header, want := range map[string]string{
		"plan.notes.example.com":          "plan",
		"plan.notes.example.com:8443":     "plan",
		"plan.notes.example.com.":         "plan",
		"plan.NOTES.Example.com.:443":     "plan",
		"7.notes.example.com":             "7",
		"a--b.notes.example.com":          "a--b",
		"xn--bcher-kva.notes.example.com": "xn--bcher-kva",
		longest + ".notes.example.com":    longest,
		longest + "a.notes.example.com":   "",
		"Plan.notes.example.com":          "",
		"a.b.notes.example.com":           "",
		"notes.example.com":               "",
		".notes.example.com":              "",
		"*.notes.example.com":             "",
		"-a.notes.example.com":            "",
		"a-.notes.example.com":            "",
		"a_b.notes.example.com":           "",
		"a%2e.notes.example.com":          "",
		"bücher.notes.example.com":        "",
		"plan.notes.example.com..":        "",
		"plan.other.example.com":          "",
		"":                                "",
	} {
		got, err := route.RoomOfHost(header)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v; want %q", header, got, err, want)
		}
	}
}

func TestHostRuleStandsAlone(t *testing.T) {
	for _, spec := range []Spec{
		{Rules: []string{"host", "query:room"}},
		{Rules: []string{"path:/{room}", "host"}},
		{Rules: []string{"host"}, DefaultRoom: "home"},
		{Rules: []string{"host:a"}},
	} {
		if _, err := spec.Parse(wire.AppID{}); err == nil {
			t.Errorf("accepted %+v", spec)
		}
	}
}

// Released agents refuse every token for one room if they meet a rule that they do not know.
func TestAgentsNeverGetTheHostRule(t *testing.T) {
	wildcard, err := Spec{Rules: []string{HostRule}, Exclusive: true}.Parse(wire.AppID{})
	if err != nil {
		t.Fatal(err)
	}
	app := AppOf([]*Route{wildcard})
	if app.RoomRules != nil || !app.Exclusive {
		t.Errorf("got %+v", app)
	}
	other, _ := New(wire.AppID{}, []string{"query:room"}, "", false)
	if got := string(app.With(other).RoomRules[len(wire.AppID{}):]); got != "query:room" {
		t.Errorf("got the rules %q", got)
	}
}

func TestWildcardsAreNormalized(t *testing.T) {
	for text, want := range map[string]string{
		" *.Notes.Example.COM. ":              "*.notes.example.com",
		"https://*.notes.example.com:8443/":   "*.notes.example.com",
		"*.bücher.example":                    "*.xn--bcher-kva.example",
		"*.localhost":                         "*.localhost",
		"*.room.example.com":                  "*.room.example.com",
		"*.github.io":                         "*.github.io", // its owner has put it on the list of public suffixes
		"docs.example.com":                    "docs.example.com",
		"*.com":                               "anyone can register",
		"*.co.uk":                             "anyone can register",
		"*":                                   "whole first label",
		"*.":                                  "with a dot",
		"*.*.example.com":                     "whole first label",
		"a.*.example.com":                     "whole first label",
		"a*.example.com":                      "whole first label",
		"*a.example.com":                      "whole first label",
		"*.10.0.0.1":                          "IP address",
		"*.a_b.example":                       "underscore",
		"*.example.com/docs":                  "omit the path",
		"*." + strings.Repeat("a.", 40) + "a": "at most 82",
	} {
		got, err := ParseRouteHost(text)
		if got != want && (err == nil || !strings.Contains(err.Error(), want) || strings.Contains(want, ".") || strings.Contains(err.Error(), "room.")) {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestEveryRoomIDIsALabel(t *testing.T) {
	for _, id := range []wire.RoomID{0, 35, 1 << 63, 1<<64 - 1} {
		got, err := wire.RoomOf(wire.AppID{1}, id.String())
		if !IsLabel(id.String()) || got != id || err != nil {
			t.Errorf("%s names the room %s: %v", id, got, err)
		}
		if padded, _ := wire.RoomOf(wire.AppID{1}, "0"+id.String()); padded == id {
			t.Errorf("%s has a second host with a leading zero", id)
		}
	}
}
