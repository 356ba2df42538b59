package static

import (
	"cmp"
	"mime"
	"net/http"
	"path"
	"strconv"
	"strings"
)

// isNavigation reports whether a missing path is one of a single-page app's own, and not an asset. Programs that name no type, such
// as those that preview links, get the page for a path without an extension.
func isNavigation(r *http.Request, target string) bool {
	accept := r.Header.Get("Accept")
	switch {
	case knownType(target) != "", strings.HasPrefix(target, wellKnown):
		return false
	case accepts(accept, "text/html"):
		return true
	}
	return (accept == "" || accept == "*/*") && r.Header.Get("Sec-Fetch-Dest") == "" && path.Ext(target) == ""
}

// asksForPage reports whether a request comes from a browser's address bar or from a link. Over plain HTTP, only Accept shows that.
func asksForPage(r *http.Request) bool {
	accept := r.Header.Get("Accept")
	isFromJava := accepts(accept, "image/gif") // by default, Java's HttpURLConnection asks for HTML and GIF
	return accepts(accept, "text/html") && !accepts(accept, "application/json") && !isFromJava
}

// isBrowser reports whether a request comes from a browser. Over plain HTTP, only User-Agent shows that.
func isBrowser(r *http.Request) bool { return strings.HasPrefix(r.UserAgent(), "Mozilla/") }

// encoding is a compression, with the suffix of the files that have it.
type encoding struct{ name, suffix string }

// encodings has the best first.
var encodings = []encoding{{"br", ".br"}, {"gzip", ".gz"}}

// withoutSuffix returns the name of what a file in that encoding contains.
func withoutSuffix(name, encodingName string) string {
	for _, e := range encodings {
		if e.name == encodingName {
			return strings.TrimSuffix(name, e.suffix)
		}
	}
	return name
}

// acceptedEncodings returns the best first. A range always refers to the original, so that a download can resume.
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
