// Package static serves the files of a built web site from a folder (--static).
//
// Each request sees the folder as it is, so a new build needs no restart. ETags, verified encodings, the rules of _headers and the
// responses for small files are cached, and used only while the files behind them are unchanged.
//
// No name leads outside the folder, to a hidden file, or to anything but a regular file. It never reads cookies or tokens, and
// sets CORS headers only where the site asks for them.
//
//	site.go         Site       chooses the file for a request, and sends it
//	folder.go       folder     one request's view of the folder, and the names that it may open
//	types.go                   a file's media type
//	accept.go                  the encodings and the fallback that a client accepts
//	unity.go                   the compressed files of Unity's builds
//	decoders.go     decoders   decompresses a file for a browser that cannot
//	rules.go        rules      the headers that the site sets for a path
//	rules_parse.go             the format of _headers
//	rules_file.go   rulesFile  the rules of the current build
//	claims.go       claims     whether a file has the Content-Encoding that a rule gives it
//	etags.go        etags      the ETag of each file's content
//	cache.go        cache      the recent responses for small files
//	response.go     response   counts a response, and completes its headers
//
// The package starts no goroutines. Its caller limits the time and the number of downloads.
package static

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
)

// Config has the settings of a Site. All fields are required.
type Config struct {
	Dir string
	// Match returns the unescaped path of a request within the site, or false if the request is for something else. The path is empty
	// for a proxy's prefix without a slash. isShared marks a path that the node uses too, where the site answers only if it has content.
	// The path must depend only on the URL's path.
	Match func(*http.Request) (path string, isShared, ok bool)
	// Count is called with the status of each response.
	Count func(status int)
	Log   *slog.Logger
}

// Site is the http.Handler for a folder. It is safe for concurrent use.
type Site struct {
	cfg      Config // never changes
	cache    cache
	etags    etags
	rules    rulesFile
	claims   claims
	decoders decoders
	warnings *loglimit.Logger
}

// New returns a Site. The folder need not exist yet.
func New(cfg Config) *Site {
	return &Site{cfg: cfg, rules: rulesFile{log: cfg.Log}, decoders: newDecoders(), warnings: loglimit.New(cfg.Log, loglimit.Interval)}
}

// Serves reports whether r is a GET or HEAD request for a path of the site. The file need not exist, except at a path that the node uses
// too, where Serves also requires that the site has a file or a page to answer with.
func (s *Site) Serves(r *http.Request) bool {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	target, isShared, ok := s.match(r)
	return ok && (!isShared || s.hasAnswer(r, target))
}

// match returns a request's path within the site like Config.Match, but merges repeated slashes as other web servers do, and marks such a
// path as shared with the node. Pages often join a base that ends with a slash to a name that begins with one.
func (s *Site) match(r *http.Request) (target string, isShared, ok bool) {
	target, isShared, ok = s.cfg.Match(r)
	for strings.Contains(target, "//") {
		isShared = true // the merged path may be the node's, and a program must not take the site's page for its answer
		target = strings.ReplaceAll(target, "//", "/")
	}
	return target, isShared, ok
}

// hasAnswer reports whether the site should answer at a path that the node uses too. For a browser's navigation, it needs a file, an index
// page or the fallback page, and for any other request an existing file that has an extension. Programs that call the node's API at such a
// path therefore keep getting the node's responses.
func (s *Site) hasAnswer(r *http.Request, target string) bool {
	name, ok := nameOf(target)
	if !ok || !asksForPage(r) && path.Ext(target) == "" {
		return false
	}

	dir, err := openFolder(s.cfg.Dir)
	if err != nil {
		return false
	}
	defer dir.close()

	name = dir.spell(name)
	if dir.has(name) {
		return true
	}
	if !asksForPage(r) {
		return false
	}
	return dir.has(path.Join(name, indexFile)) || isNavigation(r, target) && dir.has(indexFile)
}

// ServeHTTP answers a request that Serves has accepted, with a file, a redirect or the fallback page. It answers 404 for a missing or
// forbidden file, and 503 if the folder or the file cannot be read. It logs a warning for each failure but a missing file.
func (s *Site) ServeHTTP(plain http.ResponseWriter, r *http.Request) {
	w := &response{ResponseWriter: plain, count: s.cfg.Count}
	if cached := s.cache.get(keyOf(r)); cached != nil {
		maps.Copy(w.Header(), cached.header)
		w.serveContent(r, bytes.NewReader(cached.content), cached.encoding)
		return
	}

	w.Header().Set("X-Content-Type-Options", "nosniff")
	target, _, _ := s.match(r)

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
		s.warnings.Warn("not serving a file of --static; let the node's user read it, and keep links relative, inside the folder "+
			"and away from hidden files", "err", err)
		writeNotFound(w)
	default:
		s.warnings.Warn("cannot read a file of --static", "err", err)
		writeUnavailable(w)
	}
}

// serve applies the rules of _headers, and answers with the file for target. Without such a file, it redirects a folder that has an
// index.html to its trailing slash, and answers a navigation with the root's index.html, the fallback page of a single-page app. Otherwise
// it returns fs.ErrNotExist. If it fails, it has written nothing.
func (s *Site) serve(w *response, r *http.Request, dir folder, target string) error {
	if target == "" {
		redirectToFolder(w, r)
		return nil
	}

	rules, err := s.rules.of(dir)
	if err != nil {
		return err
	}
	forPath, forFile := rules.match(r.Host, target)
	// Only forPath applies to every response. The headers in forFile would be wrong for an error or a redirect.
	forPath.applyTo(w.Header())

	name, ok := nameOf(target)
	if !ok {
		return fs.ErrNotExist
	}
	name = dir.spell(name)

	err = s.serveFile(w, r, dir, name, forFile, new(keyOf(r)))
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case dir.has(path.Join(name, indexFile)) && !strings.HasSuffix(target, "/"):
		redirectToFolder(w, r)
		return nil
	case isNavigation(r, target):
		w.Header().Add("Vary", "Accept")
		return s.serveFile(w, r, dir, indexFile, forFile.forFallback(), nil)
	}
	return err
}

// serveFile sends a file or its compressed copy, with its type, its ETag, "no-cache" and the custom headers. It decompresses a file that is
// stored compressed for a browser that does not accept its encoding. It may cache the response under key, unless that is nil. If it fails,
// it has set no header.
func (s *Site) serveFile(w *response, r *http.Request, dir folder, name string, custom overrides, key *cacheKey) error {
	original, err := dir.open(name)
	if err != nil {
		return err
	}
	defer original.Close()

	mediaType, stored, err := s.describe(r, dir, original, custom)
	if err != nil {
		return err
	}
	sent, encoding := original, stored
	if stored == "" {
		sent, encoding = dir.openEncoded(original, acceptedEncodings(r))
	}
	if sent != original {
		defer sent.Close()
	}

	etag, err := s.etags.of(sent)
	if err != nil {
		return err
	}

	header := w.Header()
	header.Set("Content-Type", mediaType)
	header.Set("Cache-Control", "no-cache")
	header.Set("ETag", etag)
	header.Add("Vary", "Accept-Encoding")
	custom.applyTo(header)
	header.Del("Content-Encoding") // the response adds it

	if canDecode(stored) && !accepts(r.Header.Get("Accept-Encoding"), stored) {
		header.Add("Vary", "User-Agent")
		if isBrowser(r) { // any other program that asks for NAME.br expects the bytes of that file
			s.serveDecoded(w, r, sent, stored)
			return nil
		}
	}
	if key != nil && stored == "" {
		s.cache.add(*key, dir, name, sent, encoding, header)
	}
	w.serveContent(r, sent.content(), encoding)
	return nil
}

// describe returns a file's media type, and the encoding that a client must undo to get that type. The encoding is empty unless the file is
// a compressed part of a Unity build, or custom sets a Content-Encoding that the file really has, which takes precedence.
func (s *Site) describe(r *http.Request, dir folder, f *file, custom overrides) (mediaType, encoding string, err error) {
	mediaType, encoding = describeUnity(r, dir, f)
	if _, isOverridden := custom["Content-Encoding"]; isOverridden {
		encoding, err = s.chooseEncoding(f, http.Header(custom).Get("Content-Encoding"), encoding)
	}
	if mediaType == "" || encoding == "" {
		mediaType = contentType(withoutSuffix(f.name, encoding))
	}
	return mediaType, encoding, err
}

// chooseEncoding returns the encoding that _headers claims if the file's name or content confirms it, and otherwise the detected one.
func (s *Site) chooseEncoding(f *file, claimed, detected string) (string, error) {
	hasSuffix := withoutSuffix(f.name, claimed) != f.name
	if claimed == "" || strings.EqualFold(claimed, "identity") || claimed == detected || hasSuffix {
		return claimed, nil
	}

	etag, err := s.etags.of(f)
	if err != nil {
		return "", err
	}
	isEncoded, err := s.claims.verify(f, etag, claimed)
	if err != nil || isEncoded {
		return claimed, err
	}
	s.warnings.Warn("ignoring a Content-Encoding in _headers that the file does not have; remove the header or compress the file",
		"file", f.name, "encoding", claimed)
	return detected, nil
}

// serveDecoded sends a file decompressed, and logs a warning if the file is damaged. After any failure, it aborts the response by panicking
// with http.ErrAbortHandler, so that the browser keeps no part of the file.
func (s *Site) serveDecoded(w *response, r *http.Request, f *file, encoding string) {
	err := s.decoders.serve(w, r, f, encoding)
	if errors.Is(err, errDamaged) {
		s.warnings.Warn("cannot decompress a file of --static; build or upload it again", "file", f.name, "err", err)
	}
	if err != nil {
		panic(http.ErrAbortHandler)
	}
}

// redirectToFolder redirects with status 302 to the same path and query, but with a trailing slash, on which the page's relative links
// depend. The location is relative too, so it keeps a proxy's prefix.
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
