package adminapi

import (
	"errors"
	"net/http"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// maxBan keeps the end of a ban far from an overflow.
const maxBan = 100 * 365 * 24 * time.Hour

type banHandler struct{ cluster *cluster.Node }

func (h *banHandler) list(_ *http.Request, app wire.AppID) (any, error) {
	table, now := h.cluster.Table(), time.Now().Unix()
	list := []admin.Ban{}
	for _, ban := range table.Bans(func(b placement.Ban) bool { return b.App == app && b.ActiveAt(now) }) {
		list = append(list, describeBan(ban))
	}
	if _, known := table.App(app); !known && len(list) == 0 {
		return nil, apiError(placement.ErrNoApp)
	}
	return admin.BanList{Bans: list}, nil
}

func describeBan(b placement.Ban) admin.Ban {
	return admin.Ban{User: b.User, Reason: b.Reason, Expires: time.Unix(b.Expires, 0).UTC()}
}

func banOf(table *placement.Table, u appUser) *admin.Ban {
	ban, ok := table.ActiveBan(u.App, u.User, time.Now().Unix())
	if !ok {
		return nil
	}
	return new(describeBan(ban))
}

func (h *banHandler) add(r *http.Request, app wire.AppID) (any, error) {
	var req admin.BanRequest
	if err := admin.Decode(r, &req); err != nil {
		return nil, err
	}
	if req.DurationSeconds < 1 || req.DurationSeconds > int64(maxBan/time.Second) {
		return nil, admin.BadRequest.Errorf("ban user: invalid duration of %d seconds; set --for or durationSeconds to between 1 second and 100 years", req.DurationSeconds)
	}
	start := time.Now().Unix() + 1 // rounded up, so that the ban lasts for at least the requested duration
	ban := placement.Ban{App: app, User: req.User, Reason: req.Reason, Expires: start + req.DurationSeconds}
	return admin.Created{Result: describeBan(ban)}, apiError(h.cluster.PutBan(r.Context(), ban))
}

func (h *banHandler) remove(r *http.Request, app wire.AppID) (any, error) {
	user := r.URL.Query().Get("user")
	err := h.cluster.RemoveBan(r.Context(), app, user)
	if errors.Is(err, placement.ErrStale) {
		return nil, admin.NotFound.Errorf("unban user: %.64q is not banned in app %.12s; see 'trunkline users bans'", user, app)
	}
	return nil, apiError(err)
}
