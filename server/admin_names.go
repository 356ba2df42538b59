package server

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/wire"
)

// minGeneratedRoomID is the length of all but 1 in 180,000 random room IDs.
const minGeneratedRoomID = 10

// requestedRoom returns the room that a request names, in its path or its ?room= parameter. The path segment "-" refers to
// the parameter, because a URL's path cannot hold every name.
//
// Room names are case-sensitive. A long ID in upper case selects the room with that ID, unless a room has it as its name.
func (n *node) requestedRoom(r *http.Request) string {
	text, parameter := r.PathValue("room"), r.URL.Query().Get("room")
	if text == "" || text == "-" {
		text = cmp.Or(parameter, text)
	}
	id, err := wire.ParseRoomID(text)
	if err != nil || len(id.String()) < minGeneratedRoomID || text != strings.ToUpper(text) {
		return text
	}
	apps, _ := n.selectedApps(r) // the endpoint reports an invalid app
	exists := func(room string) bool {
		return slices.ContainsFunc(apps, func(app wire.AppID) bool {
			_, found := n.cluster.Table().Lookup(app, roomID(app, room))
			return found || len(n.history.Room(app, roomID(app, room)).Assignments) > 0
		})
	}
	if !exists(text) && exists(id.String()) {
		return id.String()
	}
	return text
}

// getOrFindUsers serves the data of the user in ?user=, or the users that ?name= may mean.
func (n *node) getOrFindUsers(r *http.Request) (any, error) {
	if !r.URL.Query().Has("name") {
		return n.withUser(n.getUser)(r)
	}
	return n.withApp(func(r *http.Request, app wire.AppID) (any, error) {
		name := r.URL.Query().Get("name")
		if name == "" || len(name) > wire.MaxUser || app.IsZero() { // the zero ID would match every app
			return nil, admin.BadRequest.Errorf("invalid app or 'name' parameter: the name must have 1 to %d bytes", wire.MaxUser)
		}
		return n.findUsers(r.Context(), app, name)
	})(r)
}

// findUsers searches the sessions, disconnects and events for users with the text as their ID or display name. It also
// searches the logins and bans for the ID.
func (n *node) findUsers(ctx context.Context, app wire.AppID, text string) (admin.UserList, error) {
	names := map[string]string{}
	add := func(user, name string) { names[user] = cmp.Or(name, names[user]) }
	f := sessionFilter{App: app, User: text, Limit: admin.MaxPage}
	if n.usage != nil {
		list, err := n.usage.Events(ctx, app, admin.EventQuery{User: text, From: time.Unix(0, 0), Limit: admin.MaxPage})
		if err != nil {
			return admin.UserList{}, err
		}
		for _, e := range list.Events {
			add(e.User, e.Name)
		}
	}
	disconnects, _ := callAllNodes(ctx, n, methodDisconnects, n.listLocalDisconnects, f)
	for _, list := range disconnects {
		for _, d := range list.Items {
			add(d.User, d.Name)
		}
	}
	sessions, _ := callAllNodes(ctx, n, methodListSessions, n.listLocalSessions, f)
	for _, list := range sessions {
		for _, s := range list.Items {
			add(s.User, s.Name)
		}
	}
	if identity, _, ok := n.logins.LastLogin(app.String(), text); ok || n.banOf(appUser{app, text}) != nil {
		add(text, identity.Name)
	}
	found := admin.UserList{Users: []admin.User{}}
	for _, id := range slices.Sorted(maps.Keys(names)) {
		found.Users = append(found.Users, admin.User{ID: id, Name: names[id]})
	}
	return found, nil
}

// localSessions returns this node's sessions in the filter's room, or in all rooms of its app.
func (n *node) localSessions(f sessionFilter) (sessions []client.SessionInfo) {
	if f.Room != "" {
		return n.router.ListSessions(f.App, roomID(f.App, f.Room))
	}
	for _, room := range n.router.OccupiedRooms(&f.App) {
		sessions = append(sessions, n.router.ListSessions(f.App, room.ID)...)
	}
	return sessions
}
