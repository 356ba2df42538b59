package static

import (
	"cmp"
	"path"
	"strings"
)

const (
	html       = "text/html; charset=utf-8"
	javaScript = "text/javascript; charset=utf-8"
	css        = "text/css; charset=utf-8"
)

// types maps file extensions to media types. It replaces mime.TypeByExtension, whose answers depend on the machine.
var types = map[string]string{
	".html": html, ".htm": html, ".js": javaScript, ".mjs": javaScript, ".cjs": javaScript, ".css": css, ".wasm": "application/wasm",
	".json": "application/json", ".map": "application/json", ".webmanifest": "application/manifest+json", ".xml": "application/xml",
	".txt": "text/plain; charset=utf-8", ".md": "text/markdown; charset=utf-8", ".csv": "text/csv; charset=utf-8", ".vtt": "text/vtt",
	".pdf": "application/pdf", ".zip": "application/zip", ".gz": "application/gzip",

	".png": "image/png", ".apng": "image/apng", ".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".gif": "image/gif", ".webp": "image/webp",
	".avif": "image/avif", ".svg": "image/svg+xml", ".ico": "image/x-icon", ".bmp": "image/bmp",
	".ktx": "image/ktx", ".ktx2": "image/ktx2",
	".woff": "font/woff", ".woff2": "font/woff2", ".ttf": "font/ttf", ".otf": "font/otf",
	".mp3": "audio/mpeg", ".ogg": "audio/ogg", ".oga": "audio/ogg", ".opus": "audio/ogg", ".wav": "audio/wav", ".flac": "audio/flac",
	".m4a": "audio/mp4", ".aac": "audio/aac", ".weba": "audio/webm",
	".m4v": "video/mp4", ".mov": "video/quicktime", ".mp4": "video/mp4", ".webm": "video/webm", ".ogv": "video/ogg",
	".gltf": "model/gltf+json", ".glb": "model/gltf-binary",
}

func knownType(name string) string { return types[strings.ToLower(path.Ext(name))] }

func contentType(name string) string {
	if name == ".well-known/apple-app-site-association" { // Apple allows no extension
		return types[".json"]
	}
	return cmp.Or(knownType(name), "application/octet-stream")
}
