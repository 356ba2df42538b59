// Package rawurl takes URLs apart without changing their escapes. If a path has one byte that should be escaped, net/url encodes
// all of it anew, which turns a%2Fb|c into a/b%7Cc. The package has no state and starts no goroutines.
package rawurl

import (
	"net/url"
	"regexp"
	"strings"
)

// Location is a URL that has a host or begins with a slash, split into its origin, its path and the rest, each as it was written.
type Location struct {
	Origin string // "http://host", "//host" or empty
	Path   string // empty, or with a leading slash
	Rest   string // query and fragment
}

var locationParts = regexp.MustCompile(`^((?:[a-zA-Z]+:)?//[^/?#]*)?(/[^?#]*)?([?#].*)?$`)

// ParseLocation splits a URL into its origin, its path and the rest. It also returns the parsed origin, or nil if text is no Location.
func ParseLocation(text string) (l Location, origin *url.URL) {
	parts := locationParts.FindStringSubmatch(text)
	if parts == nil {
		return l, nil
	}
	l = Location{Origin: parts[1], Path: parts[2], Rest: parts[3]}
	origin, err := url.Parse(l.Origin)
	if err != nil || origin.Host == "" && (l.Origin != "" || l.Path == "") {
		return l, nil
	}
	return l, origin
}

func (l Location) String() string { return l.Origin + l.Path + l.Rest }

// CutSegments removes from path a prefix that consists of whole segments, however each side has escaped them, and reports whether it was
// there. Otherwise it returns path unchanged.
func CutSegments(path, prefix string) (rest string, found bool) {
	wanted, segments := strings.Split(prefix, "/"), strings.Split(path, "/")
	for i := range wanted {
		if i == len(segments) || unescape(segments[i]) != unescape(wanted[i]) {
			return path, false
		}
	}
	return path[len(strings.Join(segments[:len(wanted)], "/")):], true
}

func unescape(text string) string {
	if decoded, err := url.PathUnescape(text); err == nil {
		return decoded
	}
	return text
}

var escapeOrInvalid = regexp.MustCompile(`%[[:xdigit:]]{2}|[^\w/.~!$&'()*+,;=:@\[\]-]`)

// Escape percent-encodes only the bytes of a path that net/url does not accept in URL.RawPath, and keeps all valid escapes as they are.
func Escape(path string) string {
	return escapeOrInvalid.ReplaceAllStringFunc(path, func(match string) string {
		if match[0] == '%' && len(match) > 1 {
			return match
		}
		return url.PathEscape(match)
	})
}

// EscapedPath returns the escaped path of u. Unlike url.URL.EscapedPath, it always keeps the escapes with which u was parsed.
func EscapedPath(u *url.URL) string {
	if u.RawPath != "" && unescape(u.RawPath) == u.Path {
		return Escape(u.RawPath)
	}
	return u.EscapedPath()
}
