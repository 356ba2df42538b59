package admin

import (
	"context"
	"net/http"
	"net/url"
)

// These are the values of RouteRequest.Login, which says who checks the logins at an app's host: the node, or the app's own server.
const (
	LoginToken  = "token"  // the node requires a Trunkline token
	LoginServer = "server" // the app's server checks logins
)

// These are the values of HostRoute.Certificate, which says whether the node has a TLS certificate for the host, or why it has none.
const (
	CertificateReady   = "ready"
	CertificatePending = "pending" // the ACME server has not issued it yet
	CertificateMissing = "missing" // no file covers the host, and the node cannot order it by ACME
	CertificateTLSOff  = "tls-off" // a proxy must have the certificate
)

// RouteRequest is the body of POST /v1/apps/{app}/routes. It gives an app a host name, with the rules that find a request's room and
// the way in which clients log in. It needs a rule or a default room, unless its host is a wildcard such as *.notes.example.com. A
// wildcard gives each room its own host, and allows only the rule "host", which is also its default.
type RouteRequest struct {
	Host        string   `json:"host"`
	Rules       []string `json:"rules"`                 // path:/docs/{room}, query:NAME or header:NAME; the first match names the room
	DefaultRoom string   `json:"defaultRoom,omitempty"` // takes the requests that match no rule
	Login       string   `json:"login"`                 // default: LoginToken
	Exclusive   bool     `json:"exclusive,omitempty"`   // closes /room/ and /agent/ to the app's clients
	// FrameAncestors are the origins, such as https://app.example.com, whose pages may show the rooms of a wildcard in a frame.
	FrameAncestors []string `json:"frameAncestors,omitempty"`
	// NotExclusive makes SetRoute send "exclusive": false instead of omitting it. An exclusive route changes only if one of the two is set.
	NotExclusive bool `json:"-"`
}

// HostRoute describes a host name of an app: its settings, the state of its certificate, and any advice or warning.
type HostRoute struct {
	App string `json:"appId"`
	RouteRequest
	Certificate string `json:"certificate"` // at the node that has responded
	// Advice names the next step towards a wildcard's certificate, while that is pending or missing.
	Advice string `json:"advice,omitempty"`
	// Warning is set if the route exposes rooms whose own hosts require a token for that one room. The text names the next step.
	Warning string `json:"warning,omitempty"`
}

// RouteList is the response to GET /v1/routes. It lists the host names of apps with their settings, sorted by host.
type RouteList struct {
	Routes []HostRoute `json:"routes"` // sorted by host
}

// SetRoute gives a host to an app, or replaces the host's settings. It fails with [Exists] if another app has the host, a parent
// domain of it, or a subdomain. It fails with [BadRequest] if an omission would lift a restriction. To remove a route's rules, pass an
// empty slice instead of nil, and to end its exclusiveness, set NotExclusive.
func (c *Client) SetRoute(ctx context.Context, app string, req RouteRequest) (r HostRoute, err error) {
	body := struct {
		RouteRequest
		Exclusive *bool `json:"exclusive,omitempty"`
	}{RouteRequest: req}
	if req.Exclusive || req.NotExclusive {
		body.Exclusive = &req.Exclusive
	}
	return r, c.do(ctx, http.MethodPost, appPath(app)+"/routes", nil, body, &r)
}

// Routes returns the host names of an app with their settings and certificate states, or those of all apps if app is empty.
func (c *Client) Routes(ctx context.Context, app string) (l RouteList, err error) {
	return l, c.do(ctx, http.MethodGet, "/v1/routes", url.Values{"app": {app}}, nil, &l)
}

// DeleteRoute takes a host from an app. It fails with [NotFound] if the app does not have the host.
func (c *Client) DeleteRoute(ctx context.Context, app, host string) error {
	return c.do(ctx, http.MethodDelete, appPath(app)+"/routes", url.Values{"host": {host}}, nil, nil)
}
