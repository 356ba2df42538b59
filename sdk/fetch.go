package sdk

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/outbound"
	"github.com/trunkline-edge/trunkline/internal/network/rawurl"
)

// serverTokenLifetime is how long a token of FetchRoom is valid. It allows for clocks that differ.
const serverTokenLifetime = 5 * time.Minute

// FetchConfig tells [FetchRoom] how to reach an app's rooms: a node's URL, the app's secret, and optionally a backend version, a region
// and an HTTP client.
type FetchConfig struct {
	// URL is the base URL of any node's client port, such as "https://edge.example.com".
	URL string
	// Secret is the app's secret. FetchRoom only signs a token with it, and never sends the secret itself.
	Secret Secret
	// App is the app's ID, and ExactSecret makes white space and a byte order mark part of Secret. Both are optional, as in UserToken.
	App         string
	ExactSecret bool
	// BackendVersion, if set, must equal the BackendConfig.Version of the room's backend. If they differ, the status is 409.
	BackendVersion string
	// Region, if set, becomes the home of a room that the request opens, unless the room has a named home already.
	Region string
	// HTTPClient sends the request. The default is http.DefaultClient.
	HTTPClient *http.Client
}

// FetchRoom sends an HTTP request from a server through a node to a room, whose handler sees Caller.Server. It authenticates with a
// short-lived token that it signs with cfg.Secret. Only the path and the query of req.URL count, as in
// http.NewRequest("POST", "/announce", body). The results are those of http.Client.Do, but FetchRoom follows no redirect.
//
// A room asks another with [Room.Fetch], which needs no FetchConfig.
func FetchRoom(cfg FetchConfig, room string, req *http.Request) (*http.Response, error) {
	out, err := cfg.address(room, req)
	if err != nil {
		if req.Body != nil {
			req.Body.Close()
		}
		return nil, fmt.Errorf("fetch room %q: %w", room, err)
	}

	client := *cmp.Or(cfg.HTTPClient, outbound.DefaultClient())
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := client.Do(out)
	if failure, ok := errors.AsType[*url.Error](err); ok {
		failure.URL, _, _ = strings.Cut(failure.URL, "?") // the query may have the token
	}
	return resp, err
}

// address returns a copy of req with the room's URL, a new server token, and the headers for cfg's backend version and region. The token
// goes into the Authorization header, or into the query if req has that header. address fails for an invalid cfg.URL, an empty room name,
// or a query that already has a token.
func (cfg FetchConfig) address(room string, req *http.Request) (*http.Request, error) {
	base, err := url.Parse(strings.TrimSuffix(cfg.URL, "/"))
	switch {
	case err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" || base.RawQuery != "":
		return nil, fmt.Errorf("invalid FetchConfig.URL %q: want http://HOST[:PORT] or https://HOST[:PORT]", cfg.URL)
	case room == "":
		return nil, errors.New("the room's name is empty")
	case req.URL.Query().Has("token"):
		return nil, errors.New(`the query parameter "token" is reserved; rename it`)
	}

	claims := UserToken{User: "server", Room: room, Lifetime: serverTokenLifetime, App: cfg.App, ExactSecret: cfg.ExactSecret}
	token, err := issueToken(cfg.Secret, claims, true)
	if err != nil {
		return nil, err
	}

	out := req.Clone(req.Context())
	path := rawurl.EscapedPath(req.URL)
	if path != "" && path[0] != '/' {
		path = "/" + path
	}
	out.URL, err = url.Parse(base.String() + "/room/" + url.PathEscape(room) + path)
	if err != nil {
		return nil, err
	}
	out.URL.RawQuery = req.URL.RawQuery
	// req may come from an HTTP server. Its Host would override the node's, and http.Client refuses a request with a RequestURI.
	out.Host = ""
	out.RequestURI = ""

	if out.Header == nil {
		out.Header = http.Header{}
	}
	if cfg.BackendVersion != "" {
		out.Header.Set("Trunkline-Backend-Version", url.PathEscape(cfg.BackendVersion))
	}
	if cfg.Region != "" {
		out.Header.Set("Trunkline-Region", url.PathEscape(cfg.Region))
	}

	if out.Header.Get("Authorization") == "" {
		out.Header.Set("Authorization", "Bearer "+token)
	} else { // the caller's own Authorization header goes to the room, so the token travels in the query
		out.URL.RawQuery = strings.TrimPrefix(out.URL.RawQuery+"&token="+token, "&")
	}
	return out, nil
}
