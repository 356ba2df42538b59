package room

import (
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/wire"
)

// CheckBan returns the refusal for a banned user, or nil if the user may use the app.
func (g *Registry) CheckBan(app wire.AppID, user string) *client.Refusal {
	ban, banned := g.env.Table.ActiveBan(app, user, time.Now().Unix())
	if !banned {
		return nil
	}
	reason := wire.CodeBanned.Reason()
	if ban.Reason != "" {
		reason += ": " + ban.Reason
	}
	expires := time.Unix(ban.Expires, 0).UTC().Format(time.RFC3339)
	return &client.Refusal{Code: wire.CodeBanned, Reason: reason + "; try again after " + expires}
}

// CloseBanned closes the sessions of banned users and rejects their waiting joins. The caller must hold the room's lock.
func (r *Room) CloseBanned() {
	for user := range r.users {
		why := r.registry.CheckBan(r.App, user)
		for why != nil && r.users[user] != nil {
			r.users[user].Close(why.Code, why.Reason)
		}
	}
	for _, q := range slices.Backward(r.requests) { // an end moves only the last request
		if why := r.registry.CheckBan(r.App, q.Info.User); why != nil {
			q.end(why)
		}
	}
	r.joining = slices.DeleteFunc(r.joining, func(s newcomer) bool {
		why := r.registry.CheckBan(r.App, s.Info.User)
		if why != nil {
			s.closeReason = why
			chans.Wake(s.wake)
		}
		return why != nil
	})
}
