// Package httpconv converts between the types of net/http and the HTTP messages of package wire. It has no state, does no I/O and starts
// no goroutines.
package httpconv

import (
	"net/http"
	"path"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/network/rawurl"
	"github.com/trunkline-edge/trunkline/wire"
)

// ParseHeaders converts valid header lines to an http.Header, and returns Host separately. All names and values share two allocations.
func ParseHeaders(lines wire.Headers) (header http.Header, host string) {
	text := string(lines)
	count := strings.Count(text, "\n")
	header = make(http.Header, count)
	values := make([]string, 0, count)

	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\r\n"), ": ")
		name = http.CanonicalHeaderKey(name)
		switch {
		case name == "Host":
			host = value
		case header[name] != nil:
			header[name] = append(header[name], value)
		default:
			values = append(values, value)
			header[name] = values[len(values)-1 : len(values) : len(values)]
		}
	}
	return header, host
}

// AnnouncedTrailers returns the names that the header Trailer lists, in canonical form. It leaves out invalid names and FramingHeaders.
func AnnouncedTrailers(header http.Header) (names []string) {
	for _, list := range header["Trailer"] {
		for name := range strings.SplitSeq(list, ",") {
			name = http.CanonicalHeaderKey(strings.TrimSpace(name))
			if wire.IsHTTPToken([]byte(name)) && !FramingHeaders[name] {
				names = append(names, name)
			}
		}
	}
	return names
}

// FramingHeaders is the set of the headers that describe how a body is framed, such as Content-Length. They cannot be trailers.
var FramingHeaders = map[string]bool{"Content-Length": true, "Transfer-Encoding": true, "Trailer": true}

// LocationInRoom returns a handler's Location with the request's X-Forwarded-Prefix, such as /room/{room}, in front of its path, because
// the handler sees its paths without that prefix. It returns the Location unchanged if there is no prefix, or if the Location is relative,
// or names a room or another host.
func LocationInRoom(location string, request wire.Headers) string {
	prefix := string(request.Get("X-Forwarded-Prefix"))
	l, origin := rawurl.ParseLocation(location)
	switch {
	case prefix == "", origin == nil:
		return location
	case origin.Host != "" && !strings.EqualFold(origin.Host, string(request.Get("Host"))):
		return location
	case strings.HasPrefix(l.Path, "/room/"), strings.HasPrefix(l.Path, path.Dir(prefix)+"/"):
		return location
	}
	l.Path = prefix + l.Path
	return l.String()
}
