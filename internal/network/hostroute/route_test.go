package hostroute

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

const noRoom = "(none)"

func TestRulesFindTheRoom(t *testing.T) {
	header := http.Header{"X-Room": {"a%20b"}}
	for _, tc := range []struct{ rules, defaultRoom, target, want string }{
		{"path:/{room}", "", "/lobby", "lobby"},
		{"path:/{room}/", "", "/lobby/more?x=1", "lobby"},
		{"path:/{room}", "", "/a%2Fb+%C3%A4", "a/b+ä"},
		{"path:/{room}", "", "/", noRoom},
		{"path:/{room}", "home", "/", "home"},
		{"path:/{room}", "home", "/%zz", ""},
		{"path:/parties/*/{room}", "", "/parties/main/r?_pk=1", "r"},
		{"path:/parties/*/{room}", "", "/p%61rties/main/r", "r"},
		{"path:/parties/*/{room}", "", "/parties//r", noRoom},
		{"path:/parties/*/{room}", "", "/partiesx/main/r", noRoom},
		{"path:/{room}/ws", "", "/r/other", noRoom},
		{"query:room", "", "/?myroom=x&room=a+b%26", "a b&"},
		{"query:room", "", "/?r%6Fom=a&room=a", "a"},
		{"query:room", "home", "/?room=a&room=b", ""},
		{"query:room", "home", "/?room=&room=b", ""},
		{"query:room", "home", "/?room=%", ""},
		{"query:room", "home", "/?room=", "home"},
		{"header:x-room", "", "/", "a%20b"},
		{"header:X-Other", "", "/", noRoom},
		{"query:room path:/{room}", "", "/b?room=a", "a"},
		{"query:room path:/{room}", "", "/b", "b"},
		{"", "home", "/b", "home"},
	} {
		route, err := New(wire.AppID{}, strings.Fields(tc.rules), tc.defaultRoom, false)
		if err != nil {
			t.Fatal(err)
		}
		path, query, _ := strings.Cut(tc.target, "?")
		if got, ok := route.Room(path, query, header.Get); ok != (tc.want != noRoom) || ok && got != tc.want {
			t.Errorf("%+v: got %q, %v", tc, got, ok)
		}
	}
}

func TestInvalidRulesAreRejected(t *testing.T) {
	for _, rule := range []string{
		"", "room", "/{room}", "cookie:room", "path:", "path:{room}", "path:/docs", "path:/{room}/{room}", "path:/doc-{room}", "path:/{id}/{room}",
		"path://{room}", "path:/../{room}", "path:/a*/{room}", "path:/{room}?a=b", "path:/\x1b/{room}", "path:/" + strings.Repeat("a", MaxRule) + "/{room}",
		"query:", "query:room={room}", "query:token", "header:", "header:X Room", "header:cookie", "header:Authorization",
	} {
		if _, err := New(wire.AppID{}, []string{rule}, "", false); err == nil {
			t.Errorf("accepted %q", rule)
		}
	}
	for _, rules := range [][]string{nil, slices.Repeat([]string{"query:a"}, MaxRules+1)} {
		if _, err := New(wire.AppID{}, rules, "", false); err == nil {
			t.Errorf("accepted %d rules", len(rules))
		}
	}
	if _, err := New(wire.AppID{}, nil, strings.Repeat("a", wire.MaxRoomName+1), false); err == nil {
		t.Error("accepted a long default room")
	}
}

func TestHostsAreNormalized(t *testing.T) {
	for text, want := range map[string]string{
		" Docs.Example.COM. ":             "docs.example.com",
		"docs.localhost:8080":             "docs.localhost",
		"wss://docs.example.com:443/":     "docs.example.com",
		"Bücher.example":                  "xn--bcher-kva.example",
		"https://straße.example":          "xn--strae-oqa.example",
		"xn--bcher-kva.example":           "xn--bcher-kva.example",
		"r3--a.example":                   "r3--a.example",
		"https://docs.example.com/a?b=c":  "--room",
		"https://ann:canary@docs.example": "remove the part",
		"*.example.com":                   "wildcard",
		"localhost":                       "with a dot",
		"127.0.0.1:80":                    "IP address",
		"::1":                             "IP address",
		"[::1]:80":                        "use a name",
		"":                                "use a name",
		"a..example":                      "use a name",
		"-a.example":                      "use a name",
		"my_app.example.com":              "underscore",
		"a b.example":                     "use a name",
		strings.Repeat("a.", 45) + "a":    "at most 90",
	} {
		got, err := ParseHost(text)
		if got != want && (err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "canary") || strings.Contains(want, ".")) {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestCookiesCannotReachAnotherAppsHost(t *testing.T) {
	route := &Route{Host: "a.team.example.com", SharedDomain: "example.com"}
	for cookie, want := range map[string]string{
		"s=1; Domain=example.com; Secure":              "s=1; Secure",
		"s=1;domain = .EXAMPLE.com ;Path=/":            "s=1;Path=/",
		"s=1; Domain=team.example.com; Domain=com":     "s=1; Domain=team.example.com",
		"s=1; Domain=..example.com":                    "s=1",
		"s=1; Domain=.a.team.example.com":              "s=1; Domain=.a.team.example.com",
		"domain=example.com; Path=/domain=example.com": "domain=example.com; Path=/domain=example.com",
	} {
		if got := route.ConfineCookie(cookie); got != want {
			t.Errorf("%q: got %q, want %q", cookie, got, want)
		}
		if got := (&Route{Host: route.Host}).ConfineCookie(cookie); got != cookie {
			t.Errorf("without another app, %q became %q", cookie, got)
		}
	}
}

// The node must choose the room that a server finds with the standard parser.
func FuzzRoom(f *testing.F) {
	f.Add("path:/a/*/{room}", "/a/b/c%20", "room=a+b&x=%")
	f.Fuzz(func(t *testing.T, rule, path, query string) {
		noHeader := func(string) string { return "" }
		if route, err := New(wire.AppID{}, []string{rule}, "", true); err == nil {
			if name, ok := route.Room(path, query, noHeader); !ok && name != "" {
				t.Errorf("got %q without a match", name)
			}
		}
		params, err := url.ParseQuery(query)
		if name, _ := queryRule("room").find(path, query, noHeader); err == nil && name != "" && slices.ContainsFunc(params["room"], func(v string) bool { return v != name }) {
			t.Errorf("got %q for %q", name, params["room"])
		}
	})
}

func FuzzParseHost(f *testing.F) {
	f.Add("https://Bücher.example.:443/")
	f.Add("b\xfccher.example")
	f.Add("s://\xc2ücher.e")
	f.Fuzz(func(t *testing.T, text string) {
		host, err := ParseHost(text)
		if err != nil {
			return
		}
		again, _ := ParseHost(host)
		if again != host || HostOf(strings.ToUpper(host)+".:443") != host || strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789-.") != "" {
			t.Errorf("%q became %q, and then %q", text, host, again)
		}
	})
}

// FuzzConfineCookie checks that net/http never finds the shared domain in a confined cookie.
func FuzzConfineCookie(f *testing.F) {
	f.Add("a=1; domain= .Example.com; Domain=a.example.com")
	route := Route{Host: "a.example.com", SharedDomain: "example.com"}
	f.Fuzz(func(t *testing.T, line string) {
		cookie, err := http.ParseSetCookie(route.ConfineCookie(line))
		if err == nil && strings.EqualFold(strings.TrimPrefix(cookie.Domain, "."), route.SharedDomain) {
			t.Fatalf("got %v", cookie)
		}
	})
}
