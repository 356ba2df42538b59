// Package static serves the files of a built web site from a folder (--static).
//
// It opens the folder anew for each request, so a new build needs no restart, and it keeps nothing in memory but ETags. No name leads
// outside the folder, to a hidden file, or to anything but a regular file. It never reads cookies or tokens, and sets no CORS headers.
//
//	site.go      Site      answers a request
//	folder.go    folder    one request's view of the folder, and the names that it may open
//	headers.go             a file's type and lifetime in caches, and the encodings and fallback that a client accepts
//	etags.go     etags     the ETag of each file's content
//	response.go  response  counts a response, and names its encoding
//
// The package starts no goroutines. Its caller limits the time and the number of downloads.
package static

import (
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/internal/loglimit"
)

// Config has the settings of a Site. All fields are required.
type Config struct {
	Dir string
	// Match returns the unescaped path of a request within the site, or false if the request is for something else. The path is empty
	// for a proxy's prefix without a slash.
	Match func(*http.Request) (path string, ok bool)
	// Count is called with the status of each response.
	Count func(status int)
	Log   *slog.Logger
}

// Site is the http.Handler for a folder. It is safe for concurrent use.
type Site struct {
	cfg      Config // never changes
	etags    etags
	warnings *loglimit.Logger
}

// New returns a Site. The folder need not exist yet.
func New(cfg Config) *Site {
	return &Site{cfg: cfg, warnings: loglimit.New(cfg.Log, loglimit.Interval)}
}

// Serves reports whether r is a request for the site, whether or not its file exists.
func (s *Site) Serves(r *http.Request) bool {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	_, ok := s.cfg.Match(r)
	return ok
}

// ServeHTTP answers a request that Serves has accepted.
func (s *Site) ServeHTTP(plain http.ResponseWriter, r *http.Request) {
	w := &response{ResponseWriter: plain, count: s.cfg.Count}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	target, _ := s.cfg.Match(r)
	dir, err := openFolder(s.cfg.Dir)
	if err != nil {
		s.warnings.Warn("cannot open --static, so the site answers with status 503", "err", err)
		writeUnavailable(w)
		return
	}
	defer dir.close()
	err = s.serve(w, r, dir, target)
	switch {
	case err == nil:
	case errors.Is(err, fs.ErrNotExist):
		writeNotFound(w)
	case errors.Is(err, errForbidden):
		s.warnings.Warn("not serving a file of --static; let the node's user read it, and keep links relative and inside the folder", "err", err)
		writeNotFound(w)
	default:
		s.warnings.Warn("cannot read a file of --static", "err", err)
		writeUnavailable(w)
	}
}

// serve has written nothing if it fails.
func (s *Site) serve(w *response, r *http.Request, dir folder, target string) error {
	if target == "" {
		redirectToFolder(w, r)
		return nil
	}
	name, ok := nameOf(target)
	if !ok {
		return fs.ErrNotExist
	}
	err := s.serveFile(w, r, dir, name)
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case dir.has(path.Join(name, indexFile)) && !strings.HasSuffix(target, "/"):
		redirectToFolder(w, r)
		return nil
	case isNavigation(r, target):
		w.Header().Add("Vary", "Accept")
		return s.serveFile(w, r, dir, indexFile)
	}
	return err
}

func (s *Site) serveFile(w *response, r *http.Request, dir folder, name string) error {
	original, err := dir.open(name)
	if err != nil {
		return err
	}
	defer original.Close()
	sent, encoding := dir.openEncoded(original, acceptedEncodings(r))
	if sent != original {
		defer sent.Close()
	}
	etag, err := s.etags.of(sent)
	if err != nil {
		return err
	}
	header := w.Header()
	header.Set("Content-Type", contentType(name))
	header.Set("Cache-Control", cacheControl(name, sent.info.ModTime()))
	header.Set("ETag", etag)
	header.Add("Vary", "Accept-Encoding")
	w.encoding = encoding
	// There is no Last-Modified, because builds may fix their files' times, and a rollback brings earlier ones.
	http.ServeContent(w, r, "", time.Time{}, sent.content())
	return nil
}

// redirectToFolder adds a slash, on which the page's relative links depend. The location is relative too, so it keeps a proxy's prefix.
func redirectToFolder(w http.ResponseWriter, r *http.Request) {
	location := "./" + url.PathEscape(path.Base(r.URL.Path)) + "/?" + r.URL.RawQuery
	w.Header().Set("Location", strings.TrimSuffix(location, "?"))
	w.WriteHeader(http.StatusFound)
}

func writeNotFound(w http.ResponseWriter) {
	http.Error(w, "The site has no such file.", http.StatusNotFound)
}

func writeUnavailable(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "1")
	http.Error(w, "The site is unavailable. Try again shortly.", http.StatusServiceUnavailable)
}
