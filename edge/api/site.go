package api

import (
	"net/http"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// sharedPatterns lists the API's routes at which the static site's page takes precedence, if the request has no credentials. They are the
// user lookups and two paths of WebSockets. Of these, only GET /users/{id} could succeed without credentials.
var sharedPatterns = []string{"GET /users/{id}", "GET /{app}/users/{id}", "GET /connect/{app}", "GET /{segment}"}

// SitePath decides whether a static site on the API's host may answer a GET or HEAD request, and returns the unescaped path without
// PathPrefix. ok is false if the node itself must answer. isShared is true if the node serves the path too, and so answers if the site
// does not. The caller must not pass a request for a room to the site if that request has a token.
func (a *API) SitePath(r *http.Request) (path string, isShared, ok bool) {
	if prefix := a.PathPrefix(); prefix != "" && r.URL.EscapedPath() == prefix {
		return "", false, true // the site's own folder, without a slash
	}

	r = a.withoutPrefix(r)
	path = r.URL.Path
	_, pattern := a.mux.Handler(r)

	switch {
	case strings.HasPrefix(r.URL.EscapedPath(), "/room/"):
		return path, true, true
	case path == wire.TunnelPath, path == "/registerApp": // their errors help with a proxy that drops an upgrade, or a wrong method
		return path, true, true
	case !isRouteFor(pattern, path):
		return path, false, true
	}

	credential := requestCredential(r)
	hasCredential := credential != "" && !strings.HasPrefix(credential, "Basic ") // a browser sends a proxy's password with every request
	isShared = slices.Contains(sharedPatterns, pattern) && !hasCredential
	return path, isShared, isShared
}

// isRouteFor reports whether ServeMux has matched a pattern, and that pattern really applies to path. A pattern with {app} or {segment}
// applies only if the path has an app ID in that position, so /play/users/7 belongs to the site.
func isRouteFor(pattern, path string) bool {
	wildcard := slices.IndexFunc(strings.Split(pattern, "/"), func(s string) bool { return s == "{app}" || s == "{segment}" })
	segments := strings.Split(path, "/")
	if wildcard < 0 || wildcard >= len(segments) {
		return pattern != ""
	}
	_, err := wire.ParseAppID(segments[wildcard])
	return err == nil
}

// CountSiteResponse counts a response of the static site in the API's metrics, under its status and the endpoint name "static".
func (a *API) CountSiteResponse(status int) { a.counters.add("static", status) }
