//go:build unix

package static

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/trunkline-edge/trunkline/internal/system/usertext/texttest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	forAYear  = "Cache-Control: public, max-age=31536000, immutable"
	isolation = "Cross-Origin-Opener-Policy: same-origin"
	gameRules = "# For threads\n/*\n  " + isolation + "\n\n/assets/*\n\t" + forAYear + "\n  CDN-Cache-Control: max-age=9\n  Content-Type: image/png\n"
)

func TestRulesAreReadAsPeopleSaveThem(t *testing.T) {
	for form, text := range texttest.Forms(gameRules) {
		f := newFixture(t, "index.html", "assets/a/b")
		f.write("_headers", text)

		f.expectHeaders(f.expect("/", 200, "index.html"), isolation, "Cache-Control: no-cache")
		f.expectHeaders(f.expect("/assets/a/b", 200, "assets/a/b"), isolation, forAYear, "Content-Type: image/png")
		if log := f.log.String(); log != "" {
			t.Errorf("%s: the log has %s", form, log)
		}
	}
}

func TestRulesAreNotServed(t *testing.T) {
	f := newFixture(t, "index.html", "_headers", "_HEADERS", "a/_headers")
	for _, target := range []string{"/_headers", "/%5fheaders", "/_HEADERS", "/_headers."} {
		f.expect(target, 404, "", navigation)
	}
	f.expect("/a/_headers", 200, "a/_headers")
}

func TestOnlyTheFileItselfGetsItsLifetime(t *testing.T) {
	f := newFixture(t, "index.html", "assets/a.js", "assets/b/index.html")
	f.write("_headers", gameRules+"/private/*\n  Cache-Control: private, no-store\n")
	const noCDN = "CDN-Cache-Control: "

	etag := f.expect("/assets/a.js", 200, "assets/a.js").Get("ETag")
	f.expectHeaders(f.expect("/assets/a.js", 304, "", "If-None-Match: "+etag), isolation, forAYear)
	f.expectHeaders(f.expect("/assets/a.js", 206, "as", "Range: bytes=0-1"), isolation, forAYear)
	f.expectHeaders(f.expect("/assets/a.js", 416, "", "Range: bytes=99-"), noCDN)
	f.expectHeaders(f.expect("/assets/a.js", 412, "", `If-Match: "other"`), noCDN)
	f.expectHeaders(f.expect("/assets/gone.js", 404, ""), isolation, noCDN)
	f.expectHeaders(f.expect("/assets/b", 302, ""), "Cache-Control: ", noCDN)
	f.expectHeaders(f.expect("/assets/gone", 200, "index.html", navigation), isolation, noCDN, "Cache-Control: no-cache", "Content-Type: "+html)
	f.expectHeaders(f.expect("/private/7", 200, "index.html", navigation), "Cache-Control: no-store")
}

func TestRuleMatchesTheRequestedAddress(t *testing.T) {
	for _, test := range []struct{ pattern, target, want string }{
		{"/", "/?x=1", ":splat :id"},
		{"/index.html", "/play", ""},
		{"/play", "/play/", ""},
		{"/play", "/Play", ""},
		{"/play/*", "/play", ""},
		{"/play/*", "/play/", " :id"},
		{"/play/*", "/play/a/b", "a/b :id"},
		{"/*.pck", "/a/b.pck", "a/b :id"},
		{"/*.pck", "/a/bxpck", ""},
		{"/*/x/*", "/a/x/b", "a :id"},
		{"/play/:id", "/play/7", ":splat 7"},
		{"/play/:id", "/play/7/8", ""},
		{"/:id2/:id/*", "/a/b/c", "c b"},
		{"/play/:id", "/play/a%0D%0AX:%20%22b", ":splat a%0D%0AX:%20%22b"},
		{"/My Game (1)/*", "/My%20Game%20(1)/a", "a :id"},
		{"/My%20Game/*", "/My%20Game/a", "a :id"},
		{"/100%/*", "/100%25/a", "a :id"},
		{"https://Game.example.com/*", "http://game.EXAMPLE.com:8080/a", "a :id"},
		{"https://game.example.com/*", "http://other.example.com/a", ""},
		{"https://:id.example.com", "http://game.example.com/", ":splat game"},
		{"https://:id.example.com/*", "http://a.b.example.com/", ""},
		{"https://*.example.com/a", "http://other.test/x.example.com/a", ""},
	} {
		f := newFixture(t, "index.html")
		f.write("_headers", test.pattern+"\n  X-Own: :splat :id\n")
		if got := f.expect(test.target, 200, "index.html", navigation).Get("X-Own"); got != test.want {
			t.Errorf("%s gives %s the value %q, want %q", test.pattern, test.target, got, test.want)
		}
	}
}

func TestMatchingRulesAddUp(t *testing.T) {
	f := newFixture(t, "a.txt")
	f.write("_headers", `
/*
  link: <https://a.test:8/#x>
  Link: <b>
  Set-Cookie: a=1
  Content-Type: text/css
  Cache-Control: no-store
  X-Frame-Options: DENY
  `+isolation+`
/a.txt
LINK: <c>
Set-Cookie: b=2
Content-Type: text/csv
Cache-Control: max-age=5
! Cache-Control
! x-frame-options
! X-Content-Type-Options
X-Content-Type-Options: nosniff
! ETag
Vary: Origin
`+isolation)

	f.expectHeaders(f.expect("/a.txt", 200, "a.txt"), "Link: <https://a.test:8/#x>, <b>, <c>", "Set-Cookie: a=1|b=2", "Content-Type: text/csv",
		"Cache-Control: max-age=5", "X-Frame-Options: ", "ETag: ", "Vary: Origin|Accept-Encoding", isolation)
}

func TestBadLineIsNamedAndSkipped(t *testing.T) {
	for _, test := range []struct {
		line, want string
		endsRule   bool
	}{
		{"  X-Frame-Options DENY", "expected a header", false},
		{"  Content-Type application/wasm", "expected a header", false},
		{"  X Frame: DENY", "expected a header", false},
		{"  : DENY", "expected a header", false},
		{"  ! X-A: b", "expected a header", false},
		{"  X-A: b #why", "the value of X-A has a comment", false},
		{"  X-A:", "X-A has no value", false},
		{"  X-A: a\x01b", "the value of X-A has a control character", false},
		{"  X-A: caf\xe9", "the encoding is neither", false},
		{"  X-A: " + strings.Repeat("a", maxRuleLine), "the line is longer", false},
		{"  content-length: 1", "only the node can set Content-Length", false},
		{"  ! Transfer-Encoding", "only the node can set Transfer-Encoding", false},
		{"  Basic-Auth: ann:secret", "the node checks no passwords", false},
		{"assets/*", "expected a path", true},
		{`\assets\*`, "expected a path", true},
		{"*.wasm", "expected a path", true},
		{"play", "expected a path", true},
		{"// a year", "a path cannot have //", true},
		{"/a?x=1", "a path cannot have ?", true},
		{"/* # all", "a path cannot have ?", true},
		{"/%ff", "the path has an escape", true},
		{"http://example.com/*", "a URL must begin with https://", true},
		{"https://example.com:8443/*", "a URL must begin with https://", true},
	} {
		f := newFixture(t, "index.html")
		f.write("_headers", "/*\r\n  X-Before: 1\r\n"+test.line+"\r\n  X-After: 1\r\n/\r\n  X-Next: 1\r\n")

		header := f.expect("/", 200, "index.html")
		f.expectHeaders(header, "X-Before: 1", "X-Next: 1", "Content-Length: 10", "Basic-Auth: ", "X-A: ")
		if hasEnded := header.Get("X-After") == ""; hasEnded != test.endsRule {
			t.Errorf("after %.40q, the response has the headers %v", test.line, header)
		}
		f.expectProblem("line 3: " + test.want)
	}
}

// expectProblem checks that the log and CheckHeaders both have only this problem.
func (f *fixture) expectProblem(want string) {
	f.t.Helper()
	want = f.path("_headers") + ": " + want
	if problems := CheckHeaders(f.dir); len(problems) != 1 || !strings.HasPrefix(problems[0].Error(), want) {
		f.t.Errorf("got the problems %q, want %q", problems, want)
	}

	f.expect("/", 200, "index.html")
	if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "level=ERROR") || !strings.Contains(log, want) {
		f.t.Errorf("got the log %q, want one error with %q", log, want)
	}
}

func TestUnusableRulesAreExplained(t *testing.T) {
	for _, test := range []struct{ name, text, want string }{
		{"_headers.txt", gameRules, "there is only _headers.txt; rename it"},
		{"_headers", gameRules + strings.Repeat("#", maxRulesSize), "the file is larger"},
		{"_headers", gameRules + "/\x00a\x00", "the encoding looks like UTF-16"},
		{"_headers", isolation, "line 1: a header needs a path"},
		{"_headers", "/a\n/b\n  " + isolation, "line 2: the path in the line before has no headers"},
	} {
		f := newFixture(t, "index.html")
		f.write(test.name, test.text)
		f.expectHeaders(f.expect("/", 200, "index.html"), "Cross-Origin-Opener-Policy: ")
		f.expectProblem(test.want)
	}

	f := newFixture(t, "index.html", "../outside")
	f.link(map[string]string{"_headers": "../outside"})
	f.expectProblem("the node cannot read the file")
}

func TestEachBuildHasItsOwnRules(t *testing.T) {
	check := func(t *testing.T) {
		f := newFixture(t, "../1/index.html", "../2/index.html", "../3/index.html")
		f.write("../1/_headers", "/*\n  X-Build: 1\n")
		f.write("../2/_headers", "/*\n  X-Build: 2\n  X-Bad 2\n")

		for _, step := range []struct{ build, want string }{{"1", "1"}, {"2", "2"}, {"3", ""}, {"1", "1"}} {
			testenv.Check(t, os.RemoveAll(f.dir))
			testenv.Check(t, os.Symlink(step.build, f.dir))
			for range 2 {
				f.expectHeaders(f.expect("/", 200, "../"+step.build+"/index.html"), "X-Build: "+step.want)
			}
		}
		if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "line 3") {
			t.Errorf("want one error, of the second build:\n%s", log)
		}

		f.rewrite("_headers", "/*\n  X-Build: 4\n")
		f.expectHeaders(f.expect("/", 200, "../1/index.html"), "X-Build: 4")
	}

	check(t)
	later := time.Now().Add(time.Hour)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(later)) // all stamps have settled
		check(t)
	})
}

func FuzzParseRules(f *testing.F) {
	f.Add(gameRules, "/assets/a")
	f.Add("https://:host.test/:a/*\n X: :a :splat :host\n ! Y\nbad\n Connection: close", "/\r\n/\x00")
	f.Fuzz(func(t *testing.T, text, target string) {
		parsed, problems := parseRules(text)
		if len(problems) > maxProblems {
			t.Errorf("%d problems are reported", len(problems))
		}

		forPath, forFile := parsed.match("a.test", target)
		for _, headers := range []overrides{forPath, forFile} {
			for name, values := range headers {
				isFraming := strings.EqualFold(name, "Content-Length") || strings.EqualFold(name, "Transfer-Encoding")
				if isFraming || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(fmt.Sprint(values)) {
					t.Errorf("%q gets the header %q: %q", target, name, values)
				}
			}
		}
	})
}
