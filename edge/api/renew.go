package api

import (
	"errors"
	"net/http"
	"unicode/utf8"

	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/wire"
)

// handleRenew exchanges a guest's token for a new one of the same user. A nickname in the body renames the user.
//
// A client gives up its user after problemNotRenewable or problemDisabled, so no passing failure may cause those.
func (a *API) handleRenew(w http.ResponseWriter, r *http.Request, app wire.AppID) error {
	if !a.allowLogin(r) {
		return problemRate
	}
	id, err := a.renewableGuest(r, app)
	if err != nil {
		return err
	}
	body, err := readBody(w, r, loginLimit, nil)
	if err != nil {
		return err
	}
	in, err := parseLoginBody(r.Header.Get("Content-Type"), body)
	if err != nil {
		return err
	}
	if len(in.Nickname) > auth.MaxNickname || !utf8.ValidString(in.Nickname) {
		return problemNickname
	}
	if in.Nickname != "" {
		id.Type, id.Name = auth.TypeNickname, in.Nickname
	}
	if config := a.deps.Apps.Login(app); !config.Enabled(id.Type) {
		return problemDisabled
	}
	return a.writeToken(w, app, id)
}

// renewableGuest returns the user of the request's token, if that user may stay logged in.
func (a *API) renewableGuest(r *http.Request, app wire.AppID) (auth.Identity, error) {
	id, err := a.deps.Tokens.VerifyGuest(app.String(), requestCredential(r))
	if errors.Is(err, auth.RefusedKey) && a.deps.Ready() != nil { // this node's table may lack a new key
		return id, problemNotReady
	}
	if err != nil {
		return id, problemNotRenewable
	}
	if err := a.deps.Rooms.CheckBan(app, id.ID); err != nil {
		return id, err
	}
	if a.deps.Logins.IsDeleted(app.String(), id.ID) {
		return id, problemNotRenewable
	}
	return id, nil
}
