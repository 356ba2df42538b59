package server

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

var methodForgetUser = rpc.Raw{Name: "forget-user", Bulk: true}

// Each deletion writes to the disk of every node, so a node limits the deletions of each app.
const (
	deletionsPerSecond = 2
	deletionBurst      = 100
)

type appUser struct {
	App  wire.AppID
	User string
}

// withUser returns an endpoint that parses the {app} path parameter and the ?user= parameter.
func (n *node) withUser(endpoint func(context.Context, appUser) (any, error)) admin.Endpoint {
	return n.withApp(func(r *http.Request, app wire.AppID) (any, error) {
		user := r.URL.Query().Get("user")
		if user == "" || len(user) > wire.MaxUser {
			return nil, admin.BadRequest.Errorf("invalid 'user' parameter: must be a user ID of 1 to %d bytes", wire.MaxUser)
		}
		if app.IsZero() || !n.apps.Allowed(app) { // the zero ID would match every app
			return nil, apiError(placement.ErrNoApp)
		}
		return endpoint(r.Context(), appUser{app, user})
	})
}

func (n *node) banOf(u appUser) *admin.Ban {
	ban, ok := n.cluster.Table().ActiveBan(u.App, u.User, time.Now().Unix())
	if !ok {
		return nil
	}
	return new(describeBan(ban))
}

func (n *node) getUser(ctx context.Context, u appUser) (any, error) {
	data := admin.UserData{App: u.App.String(), Ban: n.banOf(u)}
	if identity, at, ok := n.logins.LastLogin(data.App, u.User); ok {
		data.Login = &admin.Login{Type: identity.Type, Name: identity.Name, Time: at.UTC()}
	}
	lists, unresponsive := callAllNodes(ctx, n, methodDisconnects, n.listLocalDisconnects, sessionFilter{App: u.App, User: u.User, Limit: admin.MaxPage})
	for i := range lists { // the filter also matches display names
		lists[i].Items = slices.DeleteFunc(lists[i].Items, func(d admin.Disconnect) bool { return d.User != u.User })
	}
	data.Disconnects, _ = mergeLists(lists, admin.MaxPage, newestDisconnectFirst)
	data.Unresponsive = unresponsive
	return data, nil
}

func (n *node) deleteUser(ctx context.Context, u appUser) (any, error) {
	if !n.userDeletions.Allow(u.App, time.Now()) {
		return nil, admin.TooMany.Errorf("delete user: the app exceeds %d deletions per second; retry in a second", deletionsPerSecond)
	}
	// The login store and the usage data replicate their deletions, also to nodes that are down.
	if _, anonymous := n.providers.LookupAnonymous(u.User, auth.Separator); !anonymous {
		if err := n.logins.Delete(u.App.String(), u.User); err != nil {
			return nil, err
		}
	}
	if n.usage != nil {
		if err := n.usage.DeleteUser(u.App, u.User); err != nil {
			return nil, err
		}
	}
	responses, unresponsive := callAllNodes(ctx, n, methodForgetUser, n.forgetUser, forgetRequest{u, n.usage == nil})
	result := admin.DeletedUser{App: u.App.String(), Ban: n.banOf(u), Unresponsive: unresponsive}
	for _, response := range responses {
		if response.Error != "" {
			return nil, admin.Unavailable.Errorf("delete user: %s; check that node's disk, and retry", response.Error)
		}
		result.OpenSessions += response.OpenSessions
	}
	n.log.Info("deleted the data of a user", "app", result.App)
	return result, nil
}

type forgetRequest struct {
	appUser
	Usage bool // whether to delete the usage data too, because the calling node runs with --usage off
}

type forgetResponse struct {
	OpenSessions int
	Error        string
}

// forgetUser removes the user's disconnects from this node's memory.
func (n *node) forgetUser(_ context.Context, req forgetRequest) (response forgetResponse) {
	n.client.ForgetDisconnects(req.App, req.User)
	if req.Usage && n.usage != nil {
		if err := n.usage.DeleteUser(req.App, req.User); err != nil {
			response.Error = fmt.Sprintf("node %s: %v", n.cfg.NodeID, err)
		}
	}
	for _, room := range n.router.OccupiedRooms(&req.App) {
		for _, s := range n.router.ListSessions(req.App, room.ID) {
			if s.User == req.User {
				response.OpenSessions++
			}
		}
	}
	return response
}
