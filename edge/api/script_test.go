package api

import (
	"compress/gzip"
	"io"
	"strings"
	"testing"
)

func TestScriptIsOneModuleForPagesOfAnyOrigin(t *testing.T) {
	r := newTestAPI(t, nil)
	w := r.do("GET", "/trunkline.js", "", "Origin", "null")
	h, text := w.Header(), w.Body.String()
	if w.Code != 200 || h.Get("Content-Type") != "text/javascript; charset=utf-8" || h.Get("Access-Control-Allow-Origin") != "*" {
		t.Errorf("%d %v", w.Code, h)
	}
	if !strings.Contains(text, "\nexport const connect") || strings.Contains(text, "\nimport ") {
		t.Error("the module has no connect, or needs another file")
	}
	z := r.do("GET", "/trunkline.js", "", "Accept-Encoding", "gzip, br")
	unzipped, err := gzip.NewReader(z.Body)
	if err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(unzipped); err != nil || string(b) != text {
		t.Errorf("compressed, it is %d bytes instead of %d, %v", len(b), len(text), err)
	}
	if w := r.do("GET", "/trunkline.js", "", "If-None-Match", h.Get("ETag")); w.Code != 304 || w.Body.Len() != 0 {
		t.Errorf("a browser that has the module gets %d and %d bytes", w.Code, w.Body.Len())
	}
}

func TestPageLearnsHowToConnectByWebTransport(t *testing.T) {
	hash := "q83v"
	with := newTestAPI(t, func(_ *Config, d *Deps) { d.WebTransport = func() (string, error) { return hash, nil } })
	for _, c := range []struct{ host, hash, want string }{
		{"localhost:8080", "q83v", `{"url":"https://127.0.0.1:8080","certificateHash":"q83v"}`},
		{"[::1]:8080", "q83v", `{"url":"https://[::1]:8080","certificateHash":"q83v"}`},
		{"edge.example", "", `{}`},
	} {
		hash = c.hash
		if w := with.do("GET", "/webtransport.json", "", "Host", c.host); w.Code != 200 || strings.TrimSpace(w.Body.String()) != c.want {
			t.Errorf("%s: %d %s, want %s", c.host, w.Code, w.Body, c.want)
		}
	}
	if w := newTestAPI(t, nil).do("GET", "/webtransport.json", ""); w.Code != 404 {
		t.Errorf("a node without WebTransport returns %d %s", w.Code, w.Body)
	}
}
