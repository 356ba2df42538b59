// Package forwarded reads the headers in which an HTTP proxy describes the request that it received: X-Forwarded-For, -Proto,
// -Host, -Port and -Prefix, and Forwarded (RFC 7239). The caller decides which peers are trusted proxies.
package forwarded

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// Origin is the beginning of the URL that a client has requested from a proxy: its scheme, host, port and path prefix. A field is empty if
// the proxy did not report it. The values are unvalidated.
type Origin struct {
	Scheme string // in lower case
	Host   string // may include a port
	Port   string
	Prefix string // the path under which the proxy serves the node
}

// ParseOrigin reads the scheme, host, port and path prefix of the client's URL from a request's headers. An X-Forwarded header takes
// precedence over Forwarded. In a chain of proxies, the first one has seen the client's URL, so its values count. The prefixes of all
// proxies are joined, because each one may have removed its own.
//
// A client can forge these values unless its proxy overwrites them. Like Host, they may affect only that client's response.
func ParseOrigin(h http.Header) Origin {
	first := func(name string) string {
		value, _, _ := strings.Cut(h.Get(name), ",")
		return strings.TrimSpace(value)
	}

	element := splitUnquoted(h.Get("Forwarded"), ",")[0]
	o := Origin{
		Scheme: strings.ToLower(cmp.Or(first("X-Forwarded-Proto"), parameter(element, "proto"))),
		Host:   cmp.Or(first("X-Forwarded-Host"), parameter(element, "host")),
		Port:   first("X-Forwarded-Port"),
	}

	for prefix := range strings.SplitSeq(strings.Join(h.Values("X-Forwarded-Prefix"), ","), ",") {
		if prefix = strings.Trim(prefix, "/ \t"); prefix != "" {
			o.Prefix += "/" + prefix
		}
	}
	return o
}

type originKey struct{}

// WithOrigin parses the Origin from the headers of r, and returns a copy of r that has it in its context, for OriginOf. Call it only for
// requests from a trusted proxy.
func WithOrigin(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), originKey{}, ParseOrigin(r.Header)))
}

// OriginOf returns the Origin that WithOrigin has stored, or the zero Origin.
func OriginOf(r *http.Request) Origin {
	o, _ := r.Context().Value(originKey{}).(Origin)
	return o
}

// MaxPrefix is the maximum length of a path prefix in bytes.
const MaxPrefix = 128

var segmentPattern = regexp.MustCompile(`^([\w.~!$&()*+,;=:@-]|%[[:xdigit:]]{2})+$`)

// CleanPrefix removes the trailing slashes of an escaped path. It reports whether the result is empty, or an absolute path of at most
// MaxPrefix bytes that browsers and proxies leave unchanged: one without empty segments, dot segments and unescaped special characters.
func CleanPrefix(path string) (prefix string, ok bool) {
	prefix = strings.TrimRight(path, "/")
	segments := strings.Split(prefix, "/")
	for _, segment := range segments[1:] {
		if text, _ := url.PathUnescape(segment); !segmentPattern.MatchString(segment) || text == "." || text == ".." {
			return "", false
		}
	}
	return prefix, segments[0] == "" && len(prefix) <= MaxPrefix
}
