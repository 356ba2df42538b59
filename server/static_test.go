package server

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestSiteGetsAllPathsButTheNodesOwn(t *testing.T) {
	app := "/" + strings.Repeat("a", 64)
	own := []string{
		"/trunkline.js", "/readyz", "/.well-known/jwks.json", "/room/x", "/users/7", "/tunnel/v1", "/registerApp", "/discovery/v2/ping",
		app, "/connect" + app, app + "/users/7", "/lobby/v2" + app + "/list/public", "/rooms/v1" + app + "/health",
	}
	free := []string{
		"/about", "/assets/x.js", "/play/users/7", "/connect/four", "/lobby/v2/x/list/public", "/team/create", "/.well-known/x",
		"/health", "/rooms/v1/x/health",
	}
	cfg := loopbackConfig()
	cfg.Static, cfg.PublicURL = t.TempDir(), "http://example.test/edge"
	for _, path := range append(own, append(free, "/index.html")...) {
		if path != app { // it is also a folder
			testenv.Check(t, os.MkdirAll(filepath.Dir(cfg.Static+path), 0o755))
			testenv.Check(t, os.WriteFile(cfg.Static+path, []byte("the site"), 0o644))
		}
	}
	n, _ := startNodeWith(t, cfg)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	isSite := func(method, path string) bool {
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.sockets.addr("client")+path, nil)
		testenv.Check(t, err)
		response, err := client.Do(r)
		testenv.Check(t, err)
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return string(body) == "the site" && response.Header.Get("Access-Control-Allow-Origin") == ""
	}
	served := 0
	for _, prefix := range []string{"", "/edge"} {
		for _, path := range own {
			if isSite("GET", prefix+path) {
				t.Errorf("the site has replaced %s", prefix+path)
			}
		}
		for _, path := range append(free, "", "/", "/play/42") {
			served++
			if !isSite("GET", prefix+path) || isSite("POST", prefix+path) {
				t.Errorf("GET %s does not reach the site, or POST does", prefix+path)
			}
		}
	}
	if got := testenv.Metric(n.collectMetrics, "http_requests_total", "endpoint", "static", "status", "200"); int(got) != served {
		t.Errorf("%v responses were counted, want %d", got, served)
	}
}

func TestPageHasThePathsThatTheNodeDoesNotNeed(t *testing.T) {
	const page, java = "text/html,application/xhtml+xml,*/*;q=0.8", "text/html, image/gif, image/jpeg, */*; q=0.2"
	app := "/" + strings.Repeat("a", 64)
	cfg := loopbackConfig()
	cfg.Static, cfg.PublicURL = t.TempDir(), "http://example.test/edge"
	for _, name := range []string{"/index.html", "/room/wall.png", "/users/ann.png"} {
		testenv.Check(t, os.MkdirAll(filepath.Dir(cfg.Static+name), 0o755))
		testenv.Check(t, os.WriteFile(cfg.Static+name, []byte("the site"), 0o644))
	}
	n, _ := startNodeWith(t, cfg)

	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	expect := func(wantSite bool, accept, authorization string, paths ...string) {
		t.Helper()
		for _, path := range paths {
			for _, prefix := range []string{"", "/edge"} {
				r, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+n.sockets.addr("client")+prefix+path, nil)
				testenv.Check(t, err)
				r.Header = http.Header{"Accept": {accept}, "Authorization": {authorization}}
				response, err := client.Do(r)
				testenv.Check(t, err)

				body, _ := io.ReadAll(response.Body)
				_ = response.Body.Close()
				if isSite := strings.HasPrefix(strings.ToLower(string(body)), "the site"); isSite != wantSite {
					t.Errorf("%s for %q with %q: got %d %.80q", prefix+path, accept, authorization, response.StatusCode, body)
				}
			}
		}
	}

	shared := []string{
		"/room/ABCD", "/room/", "/room/ABCD/score?x=1", "/users/ann%40example.com", "/registerApp", "/tunnel/v1", app, "/connect" + app,
		app + "/users/7",
	}
	expect(true, page, "", shared...)
	expect(true, page, "Basic YTpi", shared...)
	expect(false, "*/*", "", shared...)
	expect(false, java, "", shared...)
	expect(true, page, "", "/room", "/users", "/users/ann/games", "/agent/x", "/ws", "/metrics")
	expect(true, "image/*", "", "/room/wall.png", "/users/ann.png")
	expect(false, "image/*", "", "/room/floor.png", "/users/bob.png")
	expect(false, page, "Bearer x", "/room/ABCD", "/room/wall.png", "/users/ann", app+"/users/7")
	expect(false, page, "", "/room/ABCD?token=x", "/livez", "/readyz", "/trunkline.js", "/discovery/v2/ping", "/lobby/v2"+app+"/list/public")

	testenv.Check(t, os.Remove(cfg.Static+"/index.html"))
	expect(false, page, "", shared...)
}

func TestBadHeadersAreNamedAndDoNotStopTheNode(t *testing.T) {
	t.Chdir(t.TempDir())
	testenv.Check(t, os.Mkdir("web", 0o755))
	testenv.Check(t, os.WriteFile("web/_headers", []byte("/*\n  X-Frame-Options DENY\n"), 0o644))

	cfg := devConfig(t, "--static web")
	testenv.Check(t, cfg.LoadFiles())
	for _, warnings := range [][]string{cfg.Warnings(nil), cfg.Config.Warnings(nil)} {
		if !strings.Contains(strings.Join(warnings, "\n"), "_headers: line 2: expected a header") {
			t.Errorf("the warnings are %q", warnings)
		}
	}
}

func TestWrongStaticFolderIsExplained(t *testing.T) {
	t.Chdir(t.TempDir())
	testenv.Check(t, os.Mkdir("web", 0o755))
	testenv.Check(t, os.WriteFile("web/index.html", nil, 0o644))
	testenv.Check(t, os.Symlink("web", "link"))
	for _, test := range []struct {
		cfg  Config
		want string
	}{
		{Config{Static: "dist"}, "dist: no such file or directory; build the site first"},
		{Config{Static: "web/index.html"}, "not a directory"},
		{Config{Static: ".", DataDir: "data/node"}, "would publish --data-dir data/node"},
		{Config{Static: "web", DataDir: "web"}, "would publish --data-dir"},
		{Config{Static: "link", TLSKey: []string{"web/key.pem"}}, "would publish --tls-key"},
		{Config{Static: ".", DataDir: ".trunkline/node"}, ""},
		{Config{Static: "web", DataDir: "."}, ""},
		{Config{Static: "web", DataDir: "web2"}, ""},
	} {
		err := test.cfg.LoadFiles()
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("--static %s: got %v, want %q", test.cfg.Static, err, test.want)
		}
	}
	for dir, want := range map[string]bool{".": true, "web": false} {
		if got := devConfig(t, "--static "+dir).Warnings(nil); strings.Contains(strings.Join(got, ""), "has no index.html") != want {
			t.Errorf("--static %s has the warnings %q", dir, got)
		}
	}
	withRoute := devConfig(t, "--room query:room")
	withRoute.Static = "web"
	if err := withRoute.Check(); err == nil || !strings.Contains(err.Error(), "--static cannot share localhost") {
		t.Errorf("with a route: got %v", err)
	}
}
