package static

import (
	"cmp"
	"mime"
	"net/http"
	"path"
	"strconv"
	"strings"
)

// isNavigation reports whether a path without a file is a route of a single-page app, and not a missing asset. It is a route if the request
// accepts HTML, unless the path has a known file extension or lies in /.well-known/. A program that asks for no particular type and sends
// no Sec-Fetch-Dest, such as a link previewer, also gets the page if the path has no extension.
func isNavigation(r *http.Request, target string) bool {
	accept := r.Header.Get("Accept")
	switch {
	case knownType(target) != "", strings.HasPrefix(target, wellKnown):
		return false
	case accepts(accept, "text/html"):
		return true
	}
	acceptsAnything := accept == "" || accept == "*/*"
	return acceptsAnything && r.Header.Get("Sec-Fetch-Dest") == "" && path.Ext(target) == ""
}

// asksForPage reports whether a request seems to come from a browser's address bar or from a link: its Accept header names HTML, but
// neither JSON nor GIF. Over plain HTTP, no other header reveals that.
func asksForPage(r *http.Request) bool {
	accept := r.Header.Get("Accept")
	isFromJava := accepts(accept, "image/gif") // by default, Java's HttpURLConnection asks for HTML and GIF
	return accepts(accept, "text/html") && !accepts(accept, "application/json") && !isFromJava
}

// isBrowser reports whether a request's User-Agent begins with "Mozilla/". Over plain HTTP, no other header reveals a browser.
func isBrowser(r *http.Request) bool { return strings.HasPrefix(r.UserAgent(), "Mozilla/") }

// encoding is a content encoding, together with the suffix of the files that are compressed with it.
type encoding struct{ name, suffix string }

// encodings lists the supported encodings with their file suffixes, best first: Brotli, and then gzip.
var encodings = []encoding{{"br", ".br"}, {"gzip", ".gz"}}

// withoutSuffix removes the suffix of the named encoding from a file's name.
func withoutSuffix(name, encodingName string) string {
	for _, e := range encodings {
		if e.name == encodingName {
			return strings.TrimSuffix(name, e.suffix)
		}
	}
	return name
}

// acceptedEncodings returns the supported encodings that the client accepts, Brotli before gzip whatever their weights. It returns none for
// a range request, because a range must always refer to the original file, so that a download can resume.
func acceptedEncodings(r *http.Request) (accepted []encoding) {
	if r.Header.Get("Range") != "" {
		return nil
	}
	for _, e := range encodings {
		if accepts(r.Header.Get("Accept-Encoding"), e.name) {
			accepted = append(accepted, e)
		}
	}
	return accepted
}

// accepts reports whether a header such as Accept names the value, with a weight above zero.
func accepts(header, value string) bool {
	for item := range strings.SplitSeq(header, ",") {
		name, params, _ := mime.ParseMediaType(item) // a malformed item has no name, or no parameters
		if name == value {
			weight, err := strconv.ParseFloat(cmp.Or(params["q"], "1"), 64)
			return err == nil && weight > 0
		}
	}
	return false
}
