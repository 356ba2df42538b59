package hostroute

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestOriginsAreReadAsPeopleTypeThem(t *testing.T) {
	for text, want := range map[string]string{
		" HTTPS://App.Example.com.:443/ ": "https://app.example.com",
		"app.example.com":                 "https://app.example.com",
		"app.example.com:08443":           "https://app.example.com:8443",
		"https://bücher.example":          "https://xn--bcher-kva.example",
		"http://localhost:5173/":          "http://localhost:5173",
		"http://127.0.0.1:80":             "http://127.0.0.1",
		"http://intranet:443":             "http://intranet:443",
	} {
		if got, err := parseOrigin(text); got != want || err != nil {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}

	for text, advice := range map[string]string{
		"*":                                  "name each origin",
		"https://*.example.com":              "name each origin",
		"'self'":                             "always",
		"none":                               "by default",
		"https://app.example.com/a?t=secret": "use https://app.example.com if",
		"https://ann:secret@app.example.com": "remove the part",
		"http://[::1]:5173":                  "use a name",
		"localhost:5173":                     "http://localhost:5173",
		"":                                   "as in",
		"https:":                             "as in",
		"ftp://example.com":                  "as in",
		"https://example.com:65536":          "as in",
		"https://a.example;sandbox":          "as in",
		"https://a.example https://b.test":   "as in",
		"https://a..example":                 "as in",
	} {
		if _, err := parseOrigin(text); err == nil || !strings.Contains(err.Error(), advice) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %q", text, err, advice)
		}
	}
}

// Routes of every later release must be read from the same rules.
func TestFrameAncestorsAreStoredAmongTheRules(t *testing.T) {
	typed := SplitOrigins([]string{"https://app.example.com/, http://localhost:5173", "APP.example.com notes.example.com,"})
	spec, err := Spec{Exclusive: true, FrameAncestors: typed}.ForHost("*.notes.example.com")
	golden := []string{"host", "frame:https://app.example.com", "frame:http://localhost:5173", "frame:https://notes.example.com", "exclusive"}
	if err != nil || !slices.Equal(spec.StoredRules(), golden) {
		t.Fatalf("got %q, %v", spec.StoredRules(), err)
	}

	route, err := New(wire.AppID{}, golden, "", false)
	if err != nil || !route.HostPerRoom || !route.Exclusive || !slices.Equal(route.FrameAncestors, spec.FrameAncestors) {
		t.Errorf("got %+v, %v", route, err)
	}
	if _, err := (Spec{Rules: golden[:2]}).Parse(wire.AppID{}); err == nil {
		t.Error("an origin has passed as a rule")
	}
}

func TestFrameAncestorsMustSuitTheRoute(t *testing.T) {
	var many []string
	for i := range MaxFrameAncestors + 1 {
		many = append(many, fmt.Sprintf("https://app%d.example.com", i))
	}

	for _, c := range []struct {
		host    string
		origins []string
		want    string
	}{
		{"*.notes.example.com", []string{"https://Plan.notes.example.com:8443"}, "no room may frame another"},
		{"*.notes.example.com", many, "at most 16"},
		{"docs.example.com", many[:1], "headers of your server"},
	} {
		if _, err := (Spec{FrameAncestors: c.origins}).ForHost(c.host); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// An origin becomes part of a header, where it must be exactly one source.
func FuzzOrigin(f *testing.F) {
	for _, seed := range []string{"https://app.example.com/", "bücher.example:8443", "http://a;b", "https://%2a.example"} {
		f.Add(seed)
	}
	source := regexp.MustCompile(`^https?://[a-z0-9.-]+(:[1-9][0-9]*)?$`)

	f.Fuzz(func(t *testing.T, text string) {
		origin, err := parseOrigin(text)
		if err == nil && (!source.MatchString(origin) || len(origin) > maxOrigin) {
			t.Errorf("%q became %q", text, origin)
		}
	})
}
