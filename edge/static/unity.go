package static

import (
	"bytes"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
)

const (
	// unityFolder is where Unity puts the files of a build.
	unityFolder = "Build"
	// fallbackSuffix ends the file names of a Unity build with "Decompression Fallback", whose loader can slowly decompress them itself.
	fallbackSuffix = ".unityweb"
	// maxMarkerEnd is how many leading bytes of a file hasUnityMarker searches. In gzip, Unity's marker follows the file's name.
	maxMarkerEnd = 512
)

var (
	// unityName matches the names of the .br and .gz files of a Unity build. With "Name Files As Hashes", some versions of Unity leave only a
	// hash and the last extension before that suffix.
	unityName = regexp.MustCompile(`(\.(data|wasm|mem|symbols\.json|(framework|worker|asm)\.js)|^[0-9a-f]{32}\.(js|json))\.(br|gz)$`)
	// unityScript matches the names of the scripts that identify a folder as a Unity build.
	unityScript = regexp.MustCompile(`\.(loader\.js|framework\.js(\.br|\.gz)?)$`)
)

// describeUnity returns the media type of the content of a Unity build's compressed file, and its encoding. Both are empty for any other
// file, which its page may decompress itself, and for a .unityweb file whose encoding the request does not accept.
func describeUnity(r *http.Request, dir folder, f *file) (mediaType, encoding string) {
	if inner, hasFallback := strings.CutSuffix(f.name, fallbackSuffix); hasFallback {
		for _, e := range acceptedEncodings(r) {
			if hasUnityMarker(f, e) {
				return contentType(inner), e.name
			}
		}
		return "", ""
	}

	if !unityName.MatchString(path.Base(f.name)) || !hasUnityBuild(dir, path.Dir(f.name)) {
		return "", ""
	}
	switch inner := strings.TrimSuffix(f.name, path.Ext(f.name)); {
	case strings.HasSuffix(f.name, ".br"):
		return contentType(inner), "br"
	case strings.HasSuffix(inner, ".data"): // Unity's manual asks for this type, because of Safari (WebKit's bug 247421)
		return types[".gz"], "gzip"
	default:
		return contentType(inner), "gzip"
	}
}

// hasUnityBuild reports whether subfolder contains a Unity build, which it does if it is named Build or has Unity's loader or framework
// script. That distinguishes Unity's game.wasm.gz from the same file of another engine, whose page often decompresses the file itself.
func hasUnityBuild(dir folder, subfolder string) bool {
	if path.Base(subfolder) == unityFolder {
		return true
	}
	entries, _ := fs.ReadDir(dir.root.FS(), subfolder) // a folder that cannot be listed shows no script
	return slices.ContainsFunc(entries, func(entry fs.DirEntry) bool { return unityScript.MatchString(entry.Name()) })
}

// hasUnityMarker reports whether the start of a gzip or Brotli file has the comment "UnityWeb Compressed Content", by which Unity's loader
// sees that the file is still compressed.
func hasUnityMarker(f *file, e encoding) bool {
	start := make([]byte, maxMarkerEnd)
	n, _ := f.ReadAt(start, 0) // most errors only say that the file is shorter

	marker := "UnityWeb Compressed Content (gzip)"
	if e.name == "br" {
		marker = "UnityWeb Compressed Content (brotli)"
	}
	return bytes.Contains(start[:n], []byte(marker))
}
