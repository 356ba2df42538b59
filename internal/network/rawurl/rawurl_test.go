package rawurl

import (
	"net/url"
	"strings"
	"testing"
)

func FuzzLocationKeepsItsBytes(f *testing.F) {
	for _, seed := range []string{"/a%2Fb|c?%zz#é", "HTTP://u@h:1?a", "//h/", "///h", "a", "?a", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		l, origin := ParseLocation(text)
		if origin != nil && l.String() != text {
			t.Errorf("%q became %q", text, l)
		}
		if rest, found := CutSegments("/%61"+l.Path, "/a"); !found || rest != l.Path {
			t.Errorf("the path %q became %q", l.Path, rest)
		}
	})
}

func FuzzEscapedPathSurvivesNetURL(f *testing.F) {
	f.Add("a%2Fb|c é€\xff%zz%[*]?#")
	f.Fuzz(func(t *testing.T, path string) {
		escaped := Escape("/" + path)
		u, err := url.ParseRequestURI(escaped)
		if err != nil || u.EscapedPath() != escaped || strings.Count(escaped, "%2F") != strings.Count(path, "%2F") {
			t.Errorf("%q became %q and then %v: %v", path, escaped, u, err)
		}
	})
}
