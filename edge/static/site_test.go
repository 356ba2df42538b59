//go:build unix

package static

import (
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

const navigation = "Accept: text/html,application/xhtml+xml,*/*;q=0.8"

// buildTime is the modification time of all files, as in a reproducible build.
var buildTime = time.Unix(1000, 0)

// fixture is a Site in the folder "site" of a temporary one.
type fixture struct {
	t        testing.TB
	dir      string
	site     *Site
	log      testenv.Buffer
	statuses []int
}

// newFixture writes files whose content is their name.
func newFixture(t testing.TB, names ...string) *fixture {
	f := &fixture{t: t, dir: filepath.Join(t.TempDir(), "site")}
	f.site = New(Config{
		Dir: f.dir, Match: func(r *http.Request) (string, bool, bool) { return r.URL.Path, false, true },
		Count: func(status int) { f.statuses = append(f.statuses, status) }, Log: slog.New(slog.NewTextHandler(&f.log, nil)),
	})
	for _, name := range names {
		f.write(name, name)
	}
	return f
}

func (f *fixture) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fixture) write(name, content string) {
	testenv.Check(f.t, os.MkdirAll(filepath.Dir(f.path(name)), 0o755))
	testenv.Check(f.t, os.WriteFile(f.path(name), []byte(content), 0o644))
	testenv.Check(f.t, os.Chtimes(f.path(name), buildTime, buildTime))
}

func (f *fixture) send(r *http.Request, headers ...string) *httptest.ResponseRecorder {
	f.t.Helper()
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	w := httptest.NewRecorder()
	f.statuses = nil
	f.site.ServeHTTP(w, r)
	if len(f.statuses) != 1 || f.statuses[0] != w.Code || w.Header().Get("X-Content-Type-Options") != "nosniff" {
		f.t.Errorf("%s: status %d was counted as %v, and has the headers %v", r.URL, w.Code, f.statuses, w.Header())
	}
	return w
}

// expect checks the status, and the body of a success.
func (f *fixture) expect(target string, status int, body string, headers ...string) http.Header {
	f.t.Helper()
	w := f.send(httptest.NewRequest(http.MethodGet, target, nil), headers...)
	if w.Code != status || status < 300 && w.Body.String() != body {
		f.t.Errorf("%s %q: got %d %.80q, want %d %q", target, headers, w.Code, w.Body, status, body)
	}
	if status >= 400 && w.Header().Get("Cache-Control") != "no-store" {
		f.t.Errorf("%s: a cache may keep the error: %v", target, w.Header())
	}
	return w.Header()
}

// expectHeaders checks lines such as "Name: value". The line "Name: " expects no such header, and | separates repeated ones.
func (f *fixture) expectHeaders(header http.Header, lines ...string) {
	f.t.Helper()
	for _, line := range lines {
		name, want, _ := strings.Cut(line, ": ")
		if got := strings.Join(header.Values(name), "|"); got != want {
			f.t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestFilesHaveTheirTypes(t *testing.T) {
	for name, want := range map[string]string{
		"a.html": "text/html; charset=utf-8", "a.js": "text/javascript; charset=utf-8", "a.mjs": "text/javascript; charset=utf-8",
		"a.wasm": "application/wasm", "a.webmanifest": "application/manifest+json", "A.PNG": "image/png", "a.js.gz": "application/gzip",
		"<html>": "application/octet-stream", ".well-known/apple-app-site-association": "application/json",
	} {
		if got := newFixture(t, name).expect("/"+name, 200, name).Get("Content-Type"); got != want {
			t.Errorf("%s has the type %q, want %q", name, got, want)
		}
	}
}

func TestFoldersHaveTheirIndexAndNoListing(t *testing.T) {
	f := newFixture(t, "index.html", "a b:c/index.html", "assets/x.js")
	f.expect("/", 200, "index.html")
	f.expect("/a%20b:c/", 200, "a b:c/index.html")
	if got := f.expect("/a%20b:c?x=1", 302, "").Get("Location"); got != "./a%20b:c/?x=1" {
		t.Errorf("a folder without a slash leads to %q", got)
	}
	f.expect("/assets/", 200, "index.html", navigation)
	f.expect("/assets/", 404, "", "Sec-Fetch-Dest: empty")
	f.expect("/assets/x.js/", 404, "", "Sec-Fetch-Dest: empty")
}

func TestOnlyNavigationsFallBackToThePage(t *testing.T) {
	f := newFixture(t, "index.html")
	for _, target := range []string{"/play/42", "/play/", "/user/ann.smith"} {
		if header := f.expect(target, 200, "index.html", navigation); header.Get("Cache-Control") != "no-cache" || header.Get("Content-Type") != html {
			t.Errorf("%s has the headers %v", target, header)
		}
	}
	f.expect("/play/42", 200, "index.html", "Accept: */*")
	f.expect("/play/42", 404, "", "Accept: */*", "Sec-Fetch-Dest: empty")
	f.expect("/play/42", 404, "", "Accept: application/json, text/html;q=0")
	f.expect("/level.pck", 404, "", "Accept: */*")
	for _, target := range []string{"/assets/index-B4x9kQ2a.js", "/favicon.ico", "/.well-known/change-password"} {
		f.expect(target, 404, "", navigation)
	}
	newFixture(t, "other.html").expect("/play", 404, "", navigation)
}

// Rule web.21: `--static` serves no hidden file except those in `/.well-known/`, and nothing outside its folder.
func TestNothingHiddenOrOutsideIsServed(t *testing.T) {
	f := newFixture(t, "index.html", "a/x.txt", ".env", ".git/config", "a/.env", ".well-known/.env", "a/.well-known/x", `a\x.txt`, "../secret.txt")
	for link, target := range map[string]string{
		"up.txt": "../secret.txt", "absolute.txt": f.path("../secret.txt"), "out": "..", "loop": "loop", "inside.txt": "a/x.txt",
		"a/x.txt.gz": "../../secret.txt",
	} {
		testenv.Check(t, os.Symlink(target, f.path(link)))
	}
	testenv.Check(t, syscall.Mkfifo(f.path("fifo.txt"), 0o644))
	for _, target := range []string{
		"/.env", "/%2eenv", "/.git/config", "/.git/", "/a/.env", "/a%2f.env", "/.well-known/.env", "/a/.well-known/x", "/.well-known/../.env",
		"/../secret.txt", "/%2e%2e/secret.txt", "/a/..%2f..%2fsecret.txt", "/..%5csecret.txt", "/a%5cx.txt", "//.env", "/a//..//.env", "/a/x.txt%00",
		"/up.txt", "/absolute.txt", "/out/secret.txt", "/out/", "/loop", "/fifo.txt", "/" + strings.Repeat("x", 300) + ".txt",
	} {
		f.expect(target, 404, "", navigation)
	}
	f.expect("/inside.txt", 200, "a/x.txt")
	f.expect("/a///x.txt", 200, "a/x.txt")
	if f.site.Serves(httptest.NewRequest(http.MethodGet, "http://game.test//room/lobby/state", nil)) {
		t.Error("a program gets the site's page for a path of the node with a repeated slash")
	}
	f.expect("/a/x.txt", 200, "a/x.txt", "Accept-Encoding: gzip")
	if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "up.txt") {
		t.Errorf("want one warning, of the first link:\n%s", log)
	}
}

func (f *fixture) link(links map[string]string) {
	for link, target := range links {
		testenv.Check(f.t, os.Symlink(target, f.path(link)))
	}
}

// Proves rule web.21.
func TestLinkServesNoHiddenFile(t *testing.T) {
	f := newFixture(t, ".env", ".git/config", ".git/a/x", "a/x.txt", ".well-known/x", "_headers")
	f.link(map[string]string{
		"env.txt": ".env", "a/twice.txt": "../env.txt", "git": ".git", "deep": ".git/a", "back.txt": "deep/../config",
		"a/x.txt.gz": "../.env", "rules.txt": "_headers", "self": ".", "known": ".well-known",
	})

	for _, target := range []string{"/env.txt", "/a/twice.txt", "/git/config", "/back.txt", "/rules.txt", "/self/_headers"} {
		f.expect(target, 404, "")
	}
	f.expect("/a/x.txt", 200, "a/x.txt", "Accept-Encoding: gzip")
	f.expect("/self/known/x", 200, ".well-known/x")
}

func TestLinkedPackageIsServed(t *testing.T) {
	for _, stored := range []string{
		".pnpm/a@1.0.0/node_modules/a", ".pnpm/@scope+a@1.0.0/node_modules/@scope/a", "../.pnpm/a@1.0.0/node_modules/a",
		".bun/a@1.0.0/node_modules/a", ".deno/a@1.0.0/node_modules/a", ".store/a-npm-1.0.0-0123/package", ".yarn/store/a/package",
	} {
		dir := filepath.Join("node_modules", stored)
		f := newFixture(t, dir+"/a.js", dir+"/.npmrc", ".env", ".private/"+dir+"/a.js", "node_modules/.cache/a/x", "web/index.html")
		f.link(map[string]string{
			"node_modules/a": stored, "web/lib": "../node_modules/a", dir + "/rc.txt": ".npmrc", "private": ".private/" + dir,
			dir + "/env.txt": strings.Repeat("../", strings.Count(dir, "/")+1) + ".env", "node_modules/cache": ".cache/a",
		})

		f.expect("/node_modules/a/a.js", 200, dir+"/a.js")
		f.expect("/web/lib/a.js", 200, dir+"/a.js")
		for _, name := range []string{dir + "/a.js", "web/lib/.npmrc", "web/lib/rc.txt", "web/lib/env.txt", "private/a.js", "node_modules/cache/x"} {
			f.expect("/"+name, 404, "")
		}
	}
}

func TestVolumeOfKubernetesIsServed(t *testing.T) {
	const version = "..2026_01_02_03_04_05.123456789"
	f := newFixture(t, version+"/index.html", version+"/.env")
	f.write(version+"/_headers", "/*\n  X-Own: yes\n")
	f.link(map[string]string{"..data": version, "index.html": "..data/index.html", "_headers": "..data/_headers", "env.txt": "..data/.env"})

	f.expectHeaders(f.expect("/", 200, version+"/index.html"), "X-Own: yes")
	f.expect("/env.txt", 404, "")
	f.expect("/..data/index.html", 404, "")
}

func TestNameIsFoundInEitherUnicodeForm(t *testing.T) {
	const composed, decomposed = "caf\u00e9", "cafe\u0301"
	mixed := composed + "/" + decomposed + ".png"
	f := newFixture(t, mixed, "a/"+decomposed+"/index.html")
	f.write("_headers", "/"+decomposed+"/*\n  X-Own: yes\n")

	for _, form := range []string{"caf%C3%A9", "cafe%CC%81"} {
		f.expectHeaders(f.expect("/"+form+"/"+form+".png", 200, mixed), "X-Own: yes")
		f.expect("/a/"+form, 302, "")
		f.expect("/a/"+form+"/", 200, "a/"+decomposed+"/index.html")
		f.expect("/"+form+"/missing.png", 404, "")
	}
}

func FuzzNameOf(f *testing.F) {
	for _, seed := range []string{"/", "/a/b.js", "/.well-known/x", "/.well-known/../.env", "//a", `/a\..\b`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, target string) {
		name, ok := nameOf(target)
		for i, segment := range strings.Split(name, "/") {
			isHidden := strings.HasPrefix(segment, ".") && (i > 0 || segment != ".well-known")
			if ok && (isHidden || !fs.ValidPath(name) || strings.ContainsAny(name, "\\\x00")) {
				t.Errorf("%q leads to %q", target, name)
			}
		}
	})
}

func TestNoNameIsCachedWithoutARule(t *testing.T) {
	for _, name := range []string{
		"index.html", "assets/index-DiwrgTda.js", "assets/js/game-mainMenu.js", "assets/main/native/6e/6e056173-d285-473c-b206-40a7fff5386e.png",
	} {
		if got := newFixture(t, name).expect("/"+name, 200, name).Get("Cache-Control"); got != "no-cache" {
			t.Errorf("%s has %q, want no-cache", name, got)
		}
	}
}

func TestETagFollowsTheContent(t *testing.T) {
	check := func(t *testing.T) *fixture {
		f := newFixture(t, "index.html")
		first := f.expect("/", 200, "index.html").Get("ETag")
		f.expect("/", 304, "", "If-None-Match: "+first)
		f.rewrite("index.html", "INDEX.HTML")
		f.expect("/", 200, "INDEX.HTML", "If-None-Match: "+first)
		f.expect("/", 200, "INDEX.HTML", "If-Modified-Since: "+time.Now().UTC().Format(http.TimeFormat))
		f.expect("/", 200, "INDEX.HTML", "If-Range: "+first, "Range: bytes=5-")
		newFixture(t, "index.html").expect("/", 304, "", "If-None-Match: "+first)
		return f
	}
	if known := check(t).site.etags.known; len(known) != 0 {
		t.Errorf("the ETags %v were kept, although their files can change unnoticed", known)
	}
	later := time.Now().Add(time.Hour)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(later))
		if known := check(t).site.etags.known; len(known) != 2 {
			t.Errorf("the ETags %v were kept, want those of both builds", known)
		}
	})
}

// rewrite changes a file in place, until the file system's clock has advanced.
func (f *fixture) rewrite(name, content string) {
	read := func() stamp {
		opened, err := os.Open(f.path(name))
		testenv.Check(f.t, err)
		defer opened.Close()
		info, err := opened.Stat()
		testenv.Check(f.t, err)
		s, err := stampOf(&file{File: opened, info: info})
		testenv.Check(f.t, err)
		return s
	}
	for before := read(); read().changed == before.changed; {
		f.write(name, content)
	}
}

func TestLargeFileGetsAnotherETagWithItsContent(t *testing.T) {
	f := newFixture(t, "big.bin")
	grow := func() {
		testenv.Check(t, os.Truncate(f.path("big.bin"), 1<<32))
		testenv.Check(t, os.Chtimes(f.path("big.bin"), buildTime, buildTime))
	}
	grow()
	etag := f.expect("/big.bin", 206, "big", "Range: bytes=0-2").Get("ETag")
	f.expect("/big.bin", 304, "", "Range: bytes=0-2", "If-None-Match: "+etag)
	f.rewrite("big.bin", "BIG.BIN")
	grow()
	f.expect("/big.bin", 206, "BIG", "Range: bytes=0-2", "If-None-Match: "+etag)
}

func TestEqualLargeFilesHaveOneETag(t *testing.T) {
	etagOf := func(start string) string {
		f := newFixture(t)
		f.write("game.pck", start)
		testenv.Check(t, os.Truncate(f.path("game.pck"), maxRehashed+1))
		return f.expect("/game.pck", 206, start, "Range: bytes=0-2").Get("ETag")
	}
	if first, equal, other := etagOf("one"), etagOf("one"), etagOf("two"); first != equal || first == other {
		t.Errorf("equal files have the ETags %s and %s, and another has %s", first, equal, other)
	}
}

func TestRangesAndHead(t *testing.T) {
	f := newFixture(t, "song.mp3", "song.mp3.gz")
	header := f.expect("/song.mp3", 206, "mp3", "Range: bytes=-3", "Accept-Encoding: gzip")
	if header.Get("Content-Range") != "bytes 5-7/8" || header.Get("Content-Encoding") != "" {
		t.Errorf("a range has the headers %v", header)
	}
	f.expect("/song.mp3", 206, "song", "Range: bytes=0-3", "If-Range: "+header.Get("ETag"))
	f.expect("/song.mp3", 416, "", "Range: bytes=100-")
	if w := f.send(httptest.NewRequest(http.MethodHead, "/song.mp3", nil)); w.Body.Len() != 0 || w.Header().Get("Content-Length") != "8" {
		t.Errorf("HEAD got %q and %v", w.Body, w.Header())
	}
}

func TestCompressedCopyIsSentToClientsThatAcceptIt(t *testing.T) {
	f := newFixture(t, "a.js", "a.js.gz", "a.js.br", "gone.js.gz")
	for accepted, want := range map[string]encoding{"": {}, "gzip, br": {"br", ".br"}, "br;q=0, GZIP;q=0.5": {"gzip", ".gz"}, "zstd, gzip;q=0": {}} {
		header := f.expect("/a.js", 200, "a.js"+want.suffix, "Accept-Encoding: "+accepted)
		if header.Get("Content-Encoding") != want.name || header.Get("Content-Type") != javaScript || header.Get("Vary") != "Accept-Encoding" ||
			header.Get("Content-Length") == "" {
			t.Errorf("%q got the headers %v", accepted, header)
		}
	}
	f.expect("/a.js", 200, "a.js", "If-None-Match: "+f.expect("/a.js", 200, "a.js.gz", "Accept-Encoding: gzip").Get("ETag"))
	f.expect("/gone.js", 404, "", "Accept-Encoding: gzip")
	testenv.Check(t, os.WriteFile(f.path("a.js"), []byte("a later build"), 0o644))
	f.expect("/a.js", 200, "a later build", "Accept-Encoding: gzip, br")
}

func TestNewBuildNeedsNoRestart(t *testing.T) {
	f := newFixture(t, "index.html", "../a/index.html", "../b/index.html")
	f.expect("/", 200, "index.html")
	testenv.Check(t, os.RemoveAll(f.dir))
	if header := f.expect("/", 503, ""); header.Get("Retry-After") == "" || !strings.Contains(f.log.String(), f.dir) {
		t.Errorf("a missing folder has the headers %v, and the log %q", header, f.log.String())
	}
	f.write("index.html", "rebuilt")
	f.expect("/", 200, "rebuilt")
	for _, build := range []string{"../a", "../b"} {
		testenv.Check(t, os.RemoveAll(f.dir))
		testenv.Check(t, os.Symlink(f.path(build), f.dir))
		f.expect("/", 200, build+"/index.html")
	}
}
