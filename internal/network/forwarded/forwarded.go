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

// Origin is the beginning of the URL that a client has requested from a proxy. A field is empty if the proxy did not report
// it. The values are unvalidated.
type Origin struct {
	Scheme string // in lower case
	Host   string // may include a port
	Port   string
	Prefix string // the path under which the proxy serves the node
}

// ParseOrigin reads the Origin from a request's headers. An X-Forwarded header takes precedence over Forwarded. In a chain of
// proxies, the first one has seen the client's URL, and each one may have removed a prefix.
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

// WithOrigin returns a copy of r that carries the Origin in its headers. Call it only for requests from a trusted proxy.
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

// CleanPrefix removes the trailing slashes of an escaped path. It reports whether the result is empty or a path that browsers
// and proxies leave unchanged: one without empty segments, dot segments and unescaped special characters.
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
