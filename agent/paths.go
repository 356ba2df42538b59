package agent

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/internal/network/rawurl"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
)

// pathMap translates between a client's URLs and the server's, for one request.
type pathMap struct {
	server      *url.URL // the agent's URL for the room, or only its origin at an app's own host
	fixedParams []string // the names of the query parameters that a client cannot set
	scheme      string   // of the client's URL
	host        string   // of the client's URL
	prefix      string   // /room/{room}, or empty at an app's own host
}

// fixedParameters returns the names of the query parameters in the agent's URL, which a client cannot set. Socket.IO's EIO and transport
// are exempt, because its clients negotiate them.
func fixedParameters(u *url.URL) (names []string) {
	isSocketIO := u.Query().Has("EIO")
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		name := parameterName(pair)
		isNegotiated := isSocketIO && (name == "EIO" || name == "transport") && !strings.Contains(pair, roomPlaceholder)
		if name != "" && !isNegotiated {
			names = append(names, name)
		}
	}
	return names
}

func parameterName(pair string) string {
	name, _, _ := strings.Cut(pair, "=")
	if decoded, err := url.QueryUnescape(name); err == nil {
		return decoded
	}
	return name
}

// toServer returns the server's URL for target, the path and query that a client has requested. It appends that path to the path of the
// agent's URL, and merges the two queries. It changes no escaping, except in a path that begins with two slashes, where net/http needs
// invalid bytes escaped.
func (m *pathMap) toServer(target string) *url.URL {
	rest, query, hasQuery := strings.Cut(target, "?")
	path := m.server.EscapedPath()
	if rest != "" {
		path = strings.TrimSuffix(path, "/") + rest
	}

	u := &url.URL{Scheme: m.server.Scheme, Host: m.server.Host, Opaque: path, RawQuery: m.mergeQuery(query), ForceQuery: hasQuery}
	if strings.HasPrefix(path, "//") { // as Opaque, it would name a host
		u.Opaque = ""
		u.RawPath = rawurl.Escape(path)
		u.Path, _ = url.PathUnescape(u.RawPath) // it is validly encoded
	}
	return u
}

// mergeQuery returns the query of the agent's URL merged with a client's query. It drops the client's values for fixed parameters.
// The client's other parameters replace those of the same name.
func (m *pathMap) mergeQuery(query string) string {
	if query == "" || m.server.RawQuery == "" {
		return cmp.Or(query, m.server.RawQuery)
	}
	theirs := slices.DeleteFunc(strings.Split(query, "&"), m.isFixed)
	ours := slices.DeleteFunc(strings.Split(m.server.RawQuery, "&"), func(pair string) bool {
		return slices.ContainsFunc(theirs, func(other string) bool { return parameterName(other) == parameterName(pair) })
	})
	return strings.Join(append(ours, theirs...), "&")
}

// isFixed reports whether the server could read pair, a NAME=VALUE of a client's query, as one of the fixed parameters.
func (m *pathMap) isFixed(pair string) bool {
	return slices.ContainsFunc(m.fixedParams, func(name string) bool { return len(hostroute.ValuesOf(pair, name)) > 0 })
}

// rewriteLocation rewrites a Location header that points into the server, so that the redirect leads through the node. It replaces the
// server's origin with the client's, and the path of the agent's URL with the client's prefix. A redirect to another host stays as it is.
func (m *pathMap) rewriteLocation(header http.Header) {
	location, u := rawurl.ParseLocation(header.Get("Location"))
	if u == nil {
		return
	}

	isPublic := strings.EqualFold(u.Host, m.host)
	keepsOrigin := u.Host == "" || isPublic && m.prefix == ""
	if !keepsOrigin {
		leadsToServer := isPublic || m.isServer(u) && m.host != ""
		if !leadsToServer {
			return
		}
		u.Scheme = m.scheme
		u.Host = m.host
		location.Origin = u.String()
	}

	_, knowsPrefix := rawurl.CutSegments(location.Path, m.prefix) // the server has used X-Forwarded-Prefix
	rest, inside := rawurl.CutSegments(location.Path, strings.TrimSuffix(m.server.EscapedPath(), "/"))
	if inside && !knowsPrefix {
		location.Path = m.prefix + rest
	}
	header["Location"][0] = location.String()
}

// isServer reports whether u has the server's own host and port. It treats localhost and the local addresses as one host.
func (m *pathMap) isServer(u *url.URL) bool {
	theirs := &url.URL{Scheme: webSocketScheme(u.Scheme), Host: u.Host}
	return strings.EqualFold(localAliases.Replace(websocket.Addr(theirs)), localAliases.Replace(websocket.Addr(m.server)))
}

// localAliases replaces the loopback and unspecified addresses with "localhost", so that a server's names for its machine compare equal.
var localAliases = strings.NewReplacer("127.0.0.1:", "localhost:", "[::1]:", "localhost:", "0.0.0.0:", "localhost:", "[::]:", "localhost:")
