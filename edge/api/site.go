package api

import (
	"net/http"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// SitePath returns the unescaped path of a GET or HEAD request without PathPrefix, for a site that shares the API's host. It returns false
// if the path is the node's own. A pattern counts only with an app's ID in place of {app}, so /play/users/7 belongs to the site.
func (a *API) SitePath(r *http.Request) (path string, ok bool) {
	if prefix := a.PathPrefix(); prefix != "" && r.URL.EscapedPath() == prefix {
		return "", true // the site's own folder, without a slash
	}
	r = a.withoutPrefix(r)
	path = r.URL.Path
	_, pattern := a.mux.Handler(r)
	wildcard := slices.IndexFunc(strings.Split(pattern, "/"), func(s string) bool { return s == "{app}" || s == "{segment}" })
	segments := strings.Split(path, "/")
	switch {
	case path == wire.TunnelPath, path == "/registerApp": // their errors help with a proxy that drops an upgrade, or a wrong method
		return path, false
	case pattern == "":
		return path, true
	case wildcard < 0 || wildcard >= len(segments):
		return path, false
	}
	_, err := wire.ParseAppID(segments[wildcard])
	return path, err != nil
}

// CountSiteResponse counts a response of the site among those of the API.
func (a *API) CountSiteResponse(status int) { a.counters.add("static", status) }
