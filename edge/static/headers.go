package static

import (
	"cmp"
	"mime"
	"net/http"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	html       = "text/html; charset=utf-8"
	javaScript = "text/javascript; charset=utf-8"
	css        = "text/css; charset=utf-8"
)

// types replaces mime.TypeByExtension, whose answers depend on the machine.
var types = map[string]string{
	".html": html, ".htm": html, ".js": javaScript, ".mjs": javaScript, ".cjs": javaScript, ".css": css, ".wasm": "application/wasm",
	".json": "application/json", ".map": "application/json", ".webmanifest": "application/manifest+json", ".xml": "application/xml",
	".txt": "text/plain; charset=utf-8", ".md": "text/markdown; charset=utf-8", ".csv": "text/csv; charset=utf-8", ".vtt": "text/vtt",
	".pdf": "application/pdf", ".zip": "application/zip", ".gz": "application/gzip",

	".png": "image/png", ".apng": "image/apng", ".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".gif": "image/gif", ".webp": "image/webp",
	".avif": "image/avif", ".svg": "image/svg+xml", ".ico": "image/x-icon", ".bmp": "image/bmp", ".ktx2": "image/ktx2",
	".woff": "font/woff", ".woff2": "font/woff2", ".ttf": "font/ttf", ".otf": "font/otf",
	".mp3": "audio/mpeg", ".ogg": "audio/ogg", ".oga": "audio/ogg", ".opus": "audio/ogg", ".wav": "audio/wav", ".flac": "audio/flac",
	".m4a": "audio/mp4", ".aac": "audio/aac", ".mp4": "video/mp4", ".webm": "video/webm", ".ogv": "video/ogg",
	".gltf": "model/gltf+json", ".glb": "model/gltf-binary",
}

func knownType(name string) string { return types[strings.ToLower(path.Ext(name))] }

func contentType(name string) string {
	if name == ".well-known/apple-app-site-association" { // Apple allows no extension
		return types[".json"]
	}
	return cmp.Or(knownType(name), "application/octet-stream")
}

// longestUploadPause is how long the writer of a file may pause.
const longestUploadPause = time.Minute

// cacheControl lets no cache keep a file that has just changed, because scp and cp write in place, and may have written only its start.
func cacheControl(name string, modified time.Time) string {
	mayBeIncomplete := time.Since(modified).Abs() <= longestUploadPause
	if knownType(name) != html && hasHash(name) && !mayBeIncomplete {
		return "public, max-age=31536000, immutable"
	}
	return "no-cache"
}

var (
	hexHash  = regexp.MustCompile(`[.-]([0-9a-f]{8,64})(\.\w+)+$`)
	viteHash = regexp.MustCompile(`(?:^|/)assets/.*-([\w-]{8})\.\w+$`)
	// runs matches each sequence of one kind of character.
	runs = regexp.MustCompile(`[a-z]+|[A-Z]+|[0-9]+`)
)

// hasHash reports whether a bundler has named the file after its content. A wrong yes hides a change for a year, and a wrong no costs
// only a revalidation. So a hash must change its kind of character more often than dates, sizes and words do, as in font-SemiBold.woff2.
// People rarely give capitals to a script or a style in Vite's folder.
func hasHash(name string) bool {
	countRuns := func(text string) int { return len(runs.FindAllString(text, -1)) }
	if found := hexHash.FindStringSubmatch(name); found != nil && countRuns(found[1]) >= 4 {
		return true
	}
	found := viteHash.FindStringSubmatch(name)
	if found == nil || found[1] == strings.ToLower(found[1]) {
		return false
	}
	return knownType(name) == javaScript || knownType(name) == css || countRuns(found[1]) >= 6
}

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

// encoding is a compression, with the suffix of the files that have it.
type encoding struct{ name, suffix string }

// acceptedEncodings returns the best first. A range always refers to the original, so that a download can resume.
func acceptedEncodings(r *http.Request) (accepted []encoding) {
	if r.Header.Get("Range") != "" {
		return nil
	}
	for _, e := range []encoding{{"br", ".br"}, {"gzip", ".gz"}} {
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
