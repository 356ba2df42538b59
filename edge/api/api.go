// Package api serves a node's public HTTP API: logins, room creation, user lookups, lobbies, JWKS, health checks and the
// JavaScript client.
//
// It limits the size and duration of request bodies, and the rate of logins. Creating a room requires a valid token, and
// retries are deduplicated by Idempotency-Key. Errors are JSON objects with "code" and "message". Any origin may call the
// API, because cookies are never credentials. Tokens, secrets and bodies are never logged.
//
// api.go has the routes, and asks the node's [entrance.Admitter] about apps and tokens. The handlers are in login.go (logins,
// renewals and users), create.go (rooms and lobbies) and discovery.go (health, keys and addresses). They use these parts:
//
//	body.go          bodyMemory, minRateReader  a request's body, within the limits of size, memory and time
//	login_body.go    loginBody                  a login's JSON or form
//	idempotency.go   idempotencyCache           one room for each Idempotency-Key
//	peer_lobbies.go  peerLobbies                the lobbies of other nodes
//	endpoint.go      endpoint                   the address at which clients reach the node
//	script.go        module                     a file of the JavaScript client
//	site.go          SitePath                   the paths that the API leaves to --static
//	response.go      problem, counters          errors as JSON, and the count of responses
//
// The package starts no goroutines. Its handlers run on the http.Server's goroutines.
package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/base/panics"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

// DefaultLogins is the default value of Config.LoginsPerSecond.
const DefaultLogins = 20

// Config configures the public HTTP API: whether only listed apps are served, the advertised URL, and the rate limit for logins.
type Config struct {
	// Listed restricts the node to apps that an operator has created (--apps listed). It disables POST /registerApp.
	Listed bool
	// PublicURL is the URL advertised to clients, such as "https://edge.example.com:8443/prefix". The default is the
	// URL that the client has requested, according to Host or to a trusted proxy.
	PublicURL string
	// LoginsPerSecond limits the rate of logins, renewals and app registrations from one IPv4 address or IPv6 /64. The burst
	// is twice the rate. The default is DefaultLogins.
	LoginsPerSecond float64
	// ExemptLoopback exempts loopback addresses from LoginsPerSecond.
	ExemptLoopback bool
	// IsDevelopment means that nobody restores this cluster, so another cluster's tokens never become valid.
	IsDevelopment bool
}

// API is the http.Handler for all endpoints of a node's public HTTP API. New sets its fields, and each part is safe for concurrent use.
type API struct {
	cfg          Config                // with its defaults
	deps         Deps                  // has all required fields
	mux          *http.ServeMux        // has all routes
	public       *endpoint             // parsed Config.PublicURL; nil means use each request's Host
	loginBuckets ratelimit.AddrBuckets // the rate of logins, renewals and registrations of each address
	keyedCreates *idempotencyCache     // never nil
	counters     counters              // IdempotencyKeys is current only during Collect
	sizeWarning  *loglimit.Logger      // for each response with status 413
}

// consumerOf returns the consumer that a request counts against in all shared budgets: its app, its user and its client's address.
func (a *API) consumerOf(r *http.Request, app wire.AppID, user string) ratelimit.Consumer {
	listed := a.deps.IsListed == nil || a.deps.IsListed(app)
	return ratelimit.AppConsumer(app, listed).AsUser(user).From(clientAddr(r))
}

// clientAddr returns the client's address. The server has already applied the headers of trusted proxies.
func clientAddr(r *http.Request) netip.Addr {
	remote, _ := netip.ParseAddrPort(r.RemoteAddr)
	return remote.Addr()
}

// New validates cfg and deps, and returns an API with all endpoints registered.
func New(cfg Config, deps Deps) (*API, error) {
	if deps.Admitter == nil || deps.Tokens == nil || deps.Providers == nil || deps.Logins == nil || deps.Apps == nil || deps.Rooms == nil ||
		deps.Keys == nil || deps.Ready == nil || deps.IsPlayable == nil || deps.Regions == nil || deps.Clock == nil || deps.Log == nil ||
		deps.HasBackend == nil || deps.ClientJS == nil || deps.AutoJS == nil {
		return nil, errors.New("api: Deps lacks a required field")
	}
	cfg.LoginsPerSecond = cmp.Or(cfg.LoginsPerSecond, DefaultLogins)
	if cfg.LoginsPerSecond < 0 {
		return nil, fmt.Errorf("api: Config.LoginsPerSecond must not be negative, got %v", cfg.LoginsPerSecond)
	}

	a := &API{
		cfg:          cfg,
		deps:         deps,
		mux:          http.NewServeMux(),
		loginBuckets: ratelimit.NewAddrBuckets(cfg.LoginsPerSecond, int(2*cfg.LoginsPerSecond)),
		keyedCreates: newIdempotencyCache(maxIdempotencyEntries),
		sizeWarning:  loglimit.New(deps.Log, loglimit.Interval),
	}
	if cfg.PublicURL != "" {
		public, err := parsePublicURL(cfg.PublicURL)
		if err != nil {
			return nil, err
		}
		a.public = public
	}

	a.registerRoutes()
	return a, nil
}

// registerRoutes registers all endpoints. Each pattern includes its HTTP method, because ServeMux would otherwise reject overlapping
// paths as conflicts.
func (a *API) registerRoutes() {
	for _, r := range [...]struct {
		pattern, name string
		handle        func(http.ResponseWriter, *http.Request) error
	}{
		{"POST /registerApp", "register_app", a.handleRegisterApp},
		{"POST /{app}/login/{method}", "login", a.forApp(a.handleLogin)},
		{"POST /{app}/renew", "renew", a.forApp(a.handleRenew)},
		{"POST /{app}/create", "create", a.forApp(a.handleCreate)},
		{"GET /users/{id}", "user", a.handleUser},
		{"GET /{app}/users/{id}", "app_user", a.forApp(a.handleAppUser)},
		{"GET /.well-known/jwks.json", "jwks", a.handleJWKS},
		{"GET /trunkline.js", "script", serveScript(a.deps.ClientJS)},
		{"GET /auto.js", "script", serveScript(a.deps.AutoJS)},
		{"GET /webtransport.json", "webtransport", a.handleWebTransportInfo},
		{"GET /livez", "livez", a.handleLivez},
		{"GET /readyz", "readyz", a.handleReadyz},
		{"POST /auth/v1/{app}/login/{method}", "login", a.forApp(a.handleLogin)},
		{"POST /lobby/v2/{app}/create", "lobby_create", a.forApp(a.handleCreateLobby)},
		{"GET /lobby/v2/{app}/list/public", "lobby_list", a.forApp(a.handleListLobbies)},
		{"GET /rooms/v1/{app}/connectioninfo/{room}", "connection_info", a.forApp(a.handleConnectionInfo)},
		{"GET /rooms/v1/{app}/health", "health", a.forApp(a.handleAppHealth)},
		{"GET /discovery/v1/ping", "ping", a.handlePing},
		{"GET /discovery/v2/ping", "ping", a.handlePing},
		{"GET /connect/{app}", "upgrade", a.handleMissingUpgrade},
		{"GET /{segment}", "upgrade", a.handleMissingUpgrade},
	} {
		a.mux.Handle(r.pattern, a.wrapHandler(r.name, r.handle))
	}
}

// forApp wraps the handler of a route with {app} in its path, and passes it the parsed app ID. It rejects an invalid ID, and apps that the
// node does not serve.
func (a *API) forApp(handle func(http.ResponseWriter, *http.Request, wire.AppID) error) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		app, err := wire.ParseAppID(r.PathValue("app"))
		if err != nil {
			return problemApp
		}
		if _, refusal := a.deps.Admitter.CheckPolicy(app); refusal != nil {
			return problemApp
		}
		return handle(w, r, app)
	}
}

// authenticateUser verifies the request's token for the app, and returns its claims. If the token is refused for any reason, it returns
// the error response that the caller has passed as refused. A token for only one room is refused too, with a message that says so.
func (a *API) authenticateUser(r *http.Request, app wire.AppID, refused *problem) (entrance.Claims, error) {
	claims, err := a.deps.Admitter.VerifyForApp([]byte(requestCredential(r)), app)
	if errors.Is(err, entrance.ErrOneRoom) {
		return entrance.Claims{}, refused.withMessage("The token is valid for only one room. This request needs a token that was issued without a room.")
	}
	if errors.Is(err, entrance.ErrLoginOff) {
		return entrance.Claims{}, refused.withMessage("%v.", err)
	}
	if err != nil {
		return entrance.Claims{}, refused
	}
	return claims, nil
}

// requestCredential returns the token or secret in the Authorization header, after removing an optional "Bearer " prefix.
func requestCredential(r *http.Request) string {
	value := strings.TrimSpace(r.Header.Get("Authorization"))
	if len(value) > 7 && strings.EqualFold(value[:7], "Bearer ") {
		return strings.TrimSpace(value[7:])
	}
	return value
}

// wrapHandler adapts handle to http.Handler. The wrapper counts responses, and turns errors and panics into error responses.
func (a *API) wrapHandler(name string, handle func(http.ResponseWriter, *http.Request) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rec := &statusRecorder{ResponseWriter: w, status: http.StatusOK}
		defer func() {
			if v := recover(); v != nil {
				a.handlePanic(rec, name, v)
			}
			a.counters.add(name, rec.status)
		}()
		if err := handle(rec, r); err != nil {
			a.writeError(rec, name, err)
		}
	})
}

// handlePanic counts and logs a handler's panic, and responds with status 500 unless the response has already begun. If the panic's value
// is http.ErrAbortHandler, it does none of that, and only panics again.
func (a *API) handlePanic(w *statusRecorder, name string, v any) {
	if v == http.ErrAbortHandler {
		panic(v)
	}
	a.counters.Panics.Add(1)
	a.deps.Log.Error("HTTP handler panicked", "endpoint", name, panics.Attr(v))
	if !w.wrote {
		writeProblem(w, problemInternal)
	}
}

func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Access-Control-Expose-Headers", "Retry-After")
	h.Set("X-Content-Type-Options", "nosniff")

	if r.Method == http.MethodOptions {
		handlePreflight(w, r)
		a.counters.add("preflight", http.StatusNoContent)
		return
	}

	r = a.withoutPrefix(r)
	if handler, pattern := a.mux.Handler(r); pattern == "" {
		a.handleUnmatched(w, r, handler)
		return
	}
	a.mux.ServeHTTP(w, r)
}

// handlePreflight responds to a CORS preflight request, and allows every origin and header.
func handlePreflight(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Access-Control-Allow-Methods", "GET,HEAD,PUT,PATCH,POST,DELETE")
	if asked := r.Header.Get("Access-Control-Request-Headers"); asked != "" {
		h.Set("Access-Control-Allow-Headers", asked)
	}
	h.Set("Access-Control-Max-Age", "600")
	h.Set("Vary", "Access-Control-Request-Headers")
	h.Set("Content-Length", "0")
	w.WriteHeader(http.StatusNoContent)
}

// handleUnmatched writes a JSON error for a request that matches no pattern. It runs ServeMux's fallback handler to choose between
// 404 and 405.
func (a *API) handleUnmatched(w http.ResponseWriter, r *http.Request, found http.Handler) {
	probe := &headerRecorder{header: http.Header{}}
	found.ServeHTTP(probe, r)
	p := problemNotFound
	if probe.status == http.StatusMethodNotAllowed {
		w.Header().Set("Allow", probe.header.Get("Allow"))
		p = problemMethod
	}
	a.counters.add("none", p.status)
	writeProblem(w, p)
}
