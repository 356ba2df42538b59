package api

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// module holds a file of the JavaScript client as it is served: plain, gzipped, and with its ETag. It never changes.
type module struct {
	text, gzipped []byte // the same content
	etag          string // of text
}

func newModule(text []byte) (m module) {
	m.text = text
	m.etag = fmt.Sprintf(`W/"%x"`, sha256.Sum256(m.text)) // the ETag is weak, because the gzip response uses it too
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(m.text) // writes to a Buffer never fail
	_ = w.Close()
	m.gzipped = b.Bytes()
	return m
}

// serveScript returns the handler for a module of the JavaScript client. Browsers must revalidate their cached copy on each load,
// so the client always matches the node's version.
func serveScript(source func() []byte) func(http.ResponseWriter, *http.Request) error {
	load := sync.OnceValue(func() module { return newModule(source()) })
	return func(w http.ResponseWriter, r *http.Request) error { return load().serve(w, r) }
}

func (m module) serve(w http.ResponseWriter, r *http.Request) error {
	h := w.Header()
	h.Set("Content-Type", "text/javascript; charset=utf-8")
	h.Set("Cache-Control", "no-cache")
	h.Set("ETag", m.etag)
	h.Set("Vary", "Accept-Encoding")

	text := m.text
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		text = m.gzipped
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(text))
	return nil
}
