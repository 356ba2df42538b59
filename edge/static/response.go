package static

import "net/http"

// response is the writer of one request. Every answer of a Site calls WriteHeader exactly once.
type response struct {
	http.ResponseWriter
	count    func(status int)
	encoding string // of the file that is sent, or empty
}

// WriteHeader adds Content-Encoding only now, because http.ServeContent would otherwise omit the length.
func (w *response) WriteHeader(status int) {
	if status == http.StatusOK && w.encoding != "" {
		w.Header().Set("Content-Encoding", w.encoding)
	}
	if status >= http.StatusBadRequest {
		w.Header().Set("Cache-Control", "no-store") // a missing file may come with the next build
	}
	w.count(status)
	w.ResponseWriter.WriteHeader(status)
}
