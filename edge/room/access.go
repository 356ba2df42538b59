package room

import (
	"slices"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// refusalSecretRemoved has the code after which a client tries a new token.
var refusalSecretRemoved = &entrance.Refusal{Code: wire.CodeTokenExpired, Reason: "The secret that signed the token was removed; get a new token"}

// refusalLoginOff makes a client retry with the same token, because the method may be off only while a backend restarts.
var refusalLoginOff = &entrance.Refusal{Code: wire.CodeTryLater, Reason: string(entrance.ErrLoginOff)}

// checkAccess returns a refusal if the table denies the caller its app. Bans never apply to the app's servers, whose user ID a player may
// have too.
func (c *caller) checkAccess() *entrance.Refusal {
	g := c.room.registry
	if refusal := g.checkGrant(c.room.App, c.grant); refusal != nil {
		return refusal
	}
	if c.server {
		return nil
	}
	return g.CheckBan(c.room.App, c.Info.User)
}

// checkGrant returns a refusal if the app has withdrawn the grant.
func (g *Registry) checkGrant(id wire.AppID, grant entrance.Grant) *entrance.Refusal {
	if method := grant.Login(); method != "" && !g.env.LoginEnabled(id, method) {
		return refusalLoginOff
	}

	key, isSignedByApp := grant.SecretKey()
	if !isSignedByApp {
		return nil
	}

	// An unlisted app cannot remove its secret, and is missing from the table while it has no backend.
	app, _ := g.env.Table.App(id)
	if app.Listed && !slices.ContainsFunc(app.Secrets, func(s placement.Secret) bool { return s.Key == key }) {
		return refusalSecretRemoved
	}
	return nil
}

// EnforceAccess closes the sessions, requests and waiting joins that have lost their access. The caller must hold the room's lock.
func (r *Room) EnforceAccess() {
	for _, s := range slices.Backward(r.sessions) { // backward, because Close moves the last session into the gap
		if why := s.checkAccess(); why != nil {
			s.Close(why.Code, why.Reason)
		}
	}

	for _, q := range slices.Backward(r.requests) { // backward, because end moves the last request into the gap
		if why := q.checkAccess(); why != nil {
			q.end(why)
		}
	}

	r.joining = slices.DeleteFunc(r.joining, func(s newcomer) bool {
		why := s.checkAccess()
		if why != nil {
			s.closeReason = why
			chans.Wake(s.wake)
		}
		return why != nil
	})
}
