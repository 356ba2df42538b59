//go:build unix

package static

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// afterSettling runs test an hour from now, when every file counts as settled. Time stands still, so the cache never expires.
func afterSettling(t *testing.T, test func(*testing.T)) {
	later := time.Now().Add(time.Hour)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(later))
		test(t)
	})
}

// awaitClockTick returns once a change would get a later ctime than all earlier ones. Outside fake time, settling guarantees that.
func (f *fixture) awaitClockTick() {
	f.write("../clock", "")
	f.rewrite("../clock", "")
}

func (f *fixture) rename(from, to string) { testenv.Check(f.t, os.Rename(f.path(from), f.path(to))) }

func (f *fixture) expectCached(want int) {
	f.t.Helper()
	if got := len(f.site.cache.entries); got != want {
		f.t.Errorf("the cache has %d entries, want %d", got, want)
	}
}

func TestCachedFileCostsThreeSystemCalls(t *testing.T) {
	afterSettling(t, func(t *testing.T) {
		f := newFixture(t, "assets/a.js")
		first := f.expect("/assets/a.js", 200, "assets/a.js", "Accept-Encoding: br, gzip")
		key := cacheKey{"example.com", "/assets/a.js", "br, gzip", false}
		cached := f.site.cache.get(key)
		if cached == nil || len(cached.sources) != 3 {
			t.Fatalf("the entry is %+v, want one with the file and its two directories", cached)
		}

		second := f.expect("/assets/a.js", 200, "assets/a.js", "Accept-Encoding: br, gzip")
		if fmt.Sprint(first) != fmt.Sprint(second) || f.site.cache.get(key) != cached {
			t.Errorf("the file was read again, or its headers have changed from %v to %v", first, second)
		}
		f.expect("/assets/a.js", 304, "", "Accept-Encoding: br, gzip", "If-None-Match: "+first.Get("ETag"))
		f.expect("/assets/a.js", 412, "", "Accept-Encoding: br, gzip", `If-Match: "other"`)
		f.expectHeaders(f.expect("/assets/a.js", 200, "assets/a.js", "Accept-Encoding: br, gzip"), "Cache-Control: no-cache")
	})
}

func TestNextRequestSeesEveryChange(t *testing.T) {
	const old = "a/b/x.js.gz"
	for name, c := range map[string]struct {
		change func(f *fixture)
		status int
		body   string
		header string
	}{
		"copy edited":     {func(f *fixture) { f.write(old, "A/B/X.JS.GZ") }, 200, "A/B/X.JS.GZ", ""},
		"original edited": {func(f *fixture) { _ = os.WriteFile(f.path("a/b/x.js"), []byte("new"), 0o644) }, 200, "new", ""},
		"original gone":   {func(f *fixture) { f.rename("a/b/x.js", "../x.js") }, 404, "", ""},
		"copy gone":       {func(f *fixture) { f.rename(old, "../x.js.gz") }, 200, "a/b/x.js", "Content-Encoding: "},
		"better copy":     {func(f *fixture) { f.write("a/b/x.js.br", "br") }, 200, "br", "Content-Encoding: br"},
		"rules edited":    {func(f *fixture) { f.write("_headers", "/*\n  X-Build: 2\n") }, 200, old, "X-Build: 2"},
		"rules gone":      {func(f *fixture) { f.rename("_headers", "../_headers") }, 200, old, "X-Build: "},
		"link switched": {func(f *fixture) {
			f.write("../next/a/b/x.js", "next")
			f.link(map[string]string{"../link": "next"})
			f.rename("../link", ".")
		}, 200, "next", "X-Build: "},
		"directory swapped": {func(f *fixture) {
			f.write("../next/a/b/x.js", "next")
			f.rename("../build", "../previous")
			f.rename("../next", "../build")
		}, 200, "next", "X-Build: "},
		"same files, other rules": {func(f *fixture) {
			f.write("../next/_headers", "/*\n  X-Build: 2\n")
			f.rename("a", "../next/a")
			f.link(map[string]string{"../link": "next"})
			f.rename("../link", ".")
		}, 200, old, "X-Build: 2"},
		"moved outside": {func(f *fixture) { f.rename("a", "../a"); f.link(map[string]string{"a": "../a"}) }, 404, "", ""},
		"hidden":        {func(f *fixture) { f.rename("a/b", "a/.b"); f.link(map[string]string{"a/b": ".b"}) }, 404, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			afterSettling(t, func(t *testing.T) {
				f := newFixture(t, "a/b/x.js", old)
				f.write("_headers", "/*\n  X-Build: 1\n")
				f.rename(".", "../build")
				f.link(map[string]string{".": "build"})
				for range 2 {
					f.expectHeaders(f.expect("/a/b/x.js", 200, old, "Accept-Encoding: br, gzip"), "X-Build: 1", "Content-Encoding: gzip")
				}
				f.expectCached(1)

				f.awaitClockTick()
				c.change(f)
				f.expectHeaders(f.expect("/a/b/x.js", c.status, c.body, "Accept-Encoding: br, gzip"), c.header)
			})
		})
	}
}

func TestFirstRulesApplyToACachedFile(t *testing.T) {
	afterSettling(t, func(t *testing.T) {
		f := newFixture(t, "a/x.js")
		f.expect("/a/x.js", 200, "a/x.js")
		f.awaitClockTick()
		f.write("_headers", "/*\n  X-Own: yes\n")
		f.expectHeaders(f.expect("/a/x.js", 200, "a/x.js"), "X-Own: yes")
	})
}

func TestCacheKeepsRequestsApart(t *testing.T) {
	afterSettling(t, func(t *testing.T) {
		f := newFixture(t, "index.html", "x.js", "x.js.gz")
		f.write("_headers", "https://one.test/*\n  X-Host: one\n/\n  X-Path: root\n")
		closing := httptest.NewRecorder()
		closing.Header().Set("Connection", "close")
		f.site.ServeHTTP(closing, httptest.NewRequest(http.MethodGet, "/x.js", nil))

		for range 2 {
			f.expectHeaders(f.expect("/x.js", 200, "x.js"), "X-Host: ", "Connection: ")
			f.expectHeaders(f.expect("http://one.test/x.js", 200, "x.js"), "X-Host: one")
			f.expect("/x.js", 200, "x.js.gz", "Accept-Encoding: gzip")
			f.expect("/x.js", 206, "js", "Accept-Encoding: gzip", "Range: bytes=-2")
			f.expectHeaders(f.expect("/", 200, "index.html"), "X-Path: root")
			f.expectHeaders(f.expect("/index.html", 200, "index.html"), "X-Path: ")
			f.expect("/play", 200, "index.html", navigation)
			f.expect("/play", 404, "", "Accept: application/json")
		}
	})
}

func TestFileThatCouldChangeUnnoticedIsNotCached(t *testing.T) {
	f := newFixture(t, "fresh.js")
	f.expect("/fresh.js", 200, "fresh.js")
	f.expectCached(0)

	afterSettling(t, func(t *testing.T) {
		f := newFixture(t, "a/x.js", "y.js")
		f.link(map[string]string{"x.js": "a/x.js", "b": "a", "y.js.gz": "missing"})
		f.expect("/x.js", 200, "a/x.js")
		f.expect("/b/x.js", 200, "a/x.js")
		f.expect("/y.js", 200, "y.js")
		f.expectCached(0)
	})
}

func TestCacheIsBounded(t *testing.T) {
	afterSettling(t, func(t *testing.T) {
		f := newFixture(t)
		content := strings.Repeat("x", maxCachedFile)
		f.write("small.bin", content)
		f.write("large.bin", content+"x")
		f.expect("/large.bin", 200, content+"x")
		f.expectCached(0)

		const fitting = maxCacheSize / maxCachedFile
		for i := range fitting + 10 {
			f.expect(fmt.Sprintf("http://host-%d.test/small.bin", i), 200, content)
		}
		if got := len(f.site.cache.entries); got < fitting/2 || got >= fitting {
			t.Errorf("the cache has %d entries, want a little below %d", got, fitting)
		}

		time.Sleep(cacheLifetime)
		f.expect("/small.bin", 200, content)
		f.expectCached(1)
	})
}
