package static

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"
)

// response wraps the ResponseWriter of one request, to count its status, set its Content-Encoding and forbid the caching of errors. Every
// answer of a Site calls WriteHeader exactly once.
type response struct {
	http.ResponseWriter
	count    func(status int)
	encoding string // of the file that is sent, or empty
}

// serveContent sends the bytes of a file under the given Content-Encoding, or the range or the status that the request's conditions ask
// for. It ignores a request for several ranges of an encoded file, and sends the whole file instead.
func (w *response) serveContent(r *http.Request, content io.ReadSeeker, encoding string) {
	w.encoding = encoding
	if encoding != "" && strings.Contains(r.Header.Get("Range"), ",") { // a multipart body cannot have the encoding of its parts
		r = r.Clone(r.Context())
		r.Header.Del("Range")
	}

	// Send the file with a zero time, so that the response has no Last-Modified. Builds may fix their files' times, and a rollback brings
	// earlier ones.
	http.ServeContent(w, r, "", time.Time{}, content)
}

// ReadFrom writes a whole cached file without the buffer that http.ServeContent would allocate for it.
func (w *response) ReadFrom(content io.Reader) (int64, error) {
	if limited, ok := content.(*io.LimitedReader); ok {
		if cached, ok := limited.R.(*bytes.Reader); ok && int64(cached.Len()) == limited.N {
			content = cached
		}
	}
	return io.Copy(w.ResponseWriter, content)
}

// WriteHeader counts the response's status and sends it. It forbids caching of an error, and adds the Content-Encoding of a compressed
// file. It sets that header only at this point, because http.ServeContent would otherwise omit the length.
func (w *response) WriteHeader(status int) {
	header := w.Header()
	if (status == http.StatusOK || status == http.StatusPartialContent) && w.encoding != "" {
		header.Set("Content-Encoding", w.encoding)
	}
	if status >= http.StatusBadRequest {
		maps.DeleteFunc(header, func(name string, _ []string) bool { return setsLifetime(name) })
		header.Set("Cache-Control", "no-store") // a missing file may come with the next build
	}

	w.count(status)
	w.ResponseWriter.WriteHeader(status)
}
