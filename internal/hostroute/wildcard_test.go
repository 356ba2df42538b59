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
