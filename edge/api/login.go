package api

import (
	"net/http"

	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	maxLoginBody = 16 << 10
	maxUserID    = 255
)

// allowLogin reports whether the client's address is within the login rate limit, and counts the request against that limit.
func (a *API) allowLogin(r *http.Request) bool {
	from := clientAddr(r)
	if a.cfg.ExemptLoopback && from.IsLoopback() || a.loginBuckets.Allow(from, a.deps.Clock()) {
		return true
	}
	a.counters.LoginsLimited.Add(1)
	return false
}

// handleLogin authenticates a user and responds with a token.
func (a *API) handleLogin(w http.ResponseWriter, r *http.Request, app wire.AppID) error {
	if !a.allowLogin(r) {
		return problemRate
	}
	if a.deps.Load.RefusesNewcomer() {
		return problemOverloaded
	}
	q := auth.LoginRequest{App: app.String(), Method: r.PathValue("method"), Config: a.deps.Apps.Login(app)}
	if !q.Config.Enabled(q.Method) {
		return problemDisabled
	}
	body, err := readBody(w, r, loginLimit, nil)
	if err != nil {
		return err
	}
	in, err := parseLoginBody(r.Header.Get("Content-Type"), body)
	if err != nil {
		return err
	}
	if q.Method == auth.TypeNickname {
		if len(in.Nickname) > auth.MaxNickname {
			return problemNickname
		}
		q.Nickname = in.Nickname
	}
	q.IDToken, q.Nonce = in.IDToken, in.Nonce
	id, err := a.deps.Providers.Login(r.Context(), q)
	if err != nil {
		return err
	}
	id.Renewable = in.Renewable && id.IsGuest()
	return a.writeToken(w, app, id)
}

// writeToken responds with a new token for the user, and records the login.
func (a *API) writeToken(w http.ResponseWriter, app wire.AppID, id auth.Identity) error {
	slot := a.deps.Slots.Take()
	token, err := a.deps.Tokens.Mint(app.String(), id)
	a.deps.Slots.Release(slot)
	if err != nil {
		return err
	}
	if id.Type != auth.TypeAnonymous && !a.deps.Logins.Put(app.String(), id) {
		a.counters.LoginsNotStored.Add(1)
	}
	writeJSON(w, http.StatusOK, struct {
		Token string `json:"token"`
	}{token})
	return nil
}

// publicIdentity is the response to a user lookup.
type publicIdentity struct {
	Type string `json:"type"`
	ID   string `json:"id"`
	Name string `json:"name"`
}

// writeUser responds with the identity that find returns, or else with that of an anonymous user.
func (a *API) writeUser(w http.ResponseWriter, id, separator string, find func(id string) (auth.Identity, bool)) error {
	if id == "" || len(id) > maxUserID {
		return problemUserID
	}
	identity, ok := find(id) // first, because an anonymous user may have taken a nickname
	if !ok {
		identity, ok = a.deps.Providers.LookupAnonymous(id, separator)
	}
	if !ok {
		return problemUser
	}
	writeJSON(w, http.StatusOK, publicIdentity{Type: identity.Type, ID: identity.ID, Name: identity.Name})
	return nil
}

// handleUser responds with a user's identity, and requires no token. A user ID that exists in several apps counts as not found.
func (a *API) handleUser(w http.ResponseWriter, r *http.Request) error {
	return a.writeUser(w, r.PathValue("id"), auth.Separator, a.deps.Logins.Find)
}

// handleAppUser responds with the identity of one of the app's users. The request must carry the app's secret or a token for the
// app.
func (a *API) handleAppUser(w http.ResponseWriter, r *http.Request, app wire.AppID) error {
	given := requestCredential(r)
	if given == "" || len(given) > auth.MaxToken {
		return problemSecret
	}
	if !a.deps.Apps.HasSecret(app, wire.Secret(given)) {
		if _, err := a.authenticateUser(r, app, problemSecret); err != nil {
			return err
		}
	}
	config := a.deps.Apps.Login(app)
	find := func(id string) (auth.Identity, bool) { return a.deps.Logins.Get(app.String(), id) }
	return a.writeUser(w, r.PathValue("id"), config.NameSeparator(), find)
}
