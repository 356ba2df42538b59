package adminapi

import (
	"net/http"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/oldjson"
)

// access says which credentials open a route.
type access int

const (
	operator access = iota
	// ownApp also accepts an app's secret, and for a GET its share link. The handler must restrict itself to {app} or to ?app=.
	ownApp
)

// phase says from when a node serves a route.
type phase int

const (
	afterJoin phase = iota // before the join, the node's table may be stale or empty
	anytime
)

type route struct {
	pattern  string // of an [http.ServeMux]
	access   access
	phase    phase
	endpoint admin.Endpoint
}

// routes lists the admin API. The client side is [admin.Client].
func (a *API) routes() []route {
	withRoom := a.find.withRoom
	faults, stopBackend, cutLink := anytime, noBots, noBots
	if dev := a.node.Dev; dev.hasBots() {
		faults, stopBackend, cutLink = afterJoin, dev.StopBackend, dev.CutLink
	}
	return []route{
		{"GET /v1/status", operator, anytime, withOldFields(a.status)},
		{"GET /v1/viewer", ownApp, afterJoin, a.viewer.get},
		{"GET /v1/dns/{address}", operator, afterJoin, a.dns.explain},

		{"GET /v1/backends", ownApp, afterJoin, a.rooms.listBackends},
		{"GET /v1/rooms", ownApp, afterJoin, a.rooms.listRooms},
		{"GET /v1/rooms/{room}", ownApp, afterJoin, a.rooms.findRoom},
		{"GET /v1/rooms/{room}/why", ownApp, afterJoin, a.why.explain},
		{"GET /v1/rooms/{room}/sessions", ownApp, afterJoin, withRoom(a.sessions.list)},
		{"DELETE /v1/rooms/{room}/sessions/{id}", ownApp, afterJoin, withRoom(a.sessions.disconnect)},
		{"DELETE /v1/rooms/{room}", ownApp, afterJoin, withRoom(a.sessions.closeRoom)},
		{"GET /v1/disconnects", ownApp, afterJoin, a.sessions.listDisconnects},
		{"GET /v1/usage", ownApp, afterJoin, a.usage.withRange(a.usage.get)},
		{"GET /v1/events", ownApp, afterJoin, a.usage.withRange(a.usage.listEvents)},
		{"POST /v1/rooms/{room}/move", operator, afterJoin, withRoom(a.moves.moveRoom)},
		{"POST /v1/drain", operator, afterJoin, a.moves.drainBackend},

		{"GET /v1/apps", operator, afterJoin, withOldFields(a.apps.list)},
		{"POST /v1/apps", operator, afterJoin, withOldFields(createWithMaxStates(a.apps.create))},
		{"GET /v1/apps/{app}", operator, afterJoin, withOldFields(withApp(a.apps.get))},
		{"PATCH /v1/apps/{app}", operator, afterJoin, withOldFields(changeWithMaxStates(withApp(a.apps.set)))},
		{"DELETE /v1/apps/{app}", operator, afterJoin, withApp(a.apps.remove)},
		{"POST /v1/apps/{app}/secrets", operator, afterJoin, withApp(a.apps.addSecret)},
		{"DELETE /v1/apps/{app}/secrets/{id}", operator, afterJoin, withApp(a.apps.removeSecret)},
		{"POST /v1/apps/{app}/tokens", ownApp, afterJoin, withApp(a.tokens.mint)},
		{"GET /v1/apps/{app}/scaling", ownApp, afterJoin, withApp(a.scaling.get)},
		{"POST /v1/apps/{app}/shares", operator, afterJoin, withApp(a.shares.create)},
		{"DELETE /v1/apps/{app}/shares", operator, afterJoin, withApp(a.shares.endAll)},
		{"GET /v1/apps/{app}/users", ownApp, afterJoin, withApp(a.users.getOrFind)},
		{"DELETE /v1/apps/{app}/users", ownApp, afterJoin, withApp(a.users.remove)},
		{"GET /v1/apps/{app}/bans", ownApp, afterJoin, withApp(a.bans.list)},
		{"POST /v1/apps/{app}/bans", ownApp, afterJoin, withApp(a.bans.add)},
		{"DELETE /v1/apps/{app}/bans", ownApp, afterJoin, withApp(a.bans.remove)},
		{"GET /v1/apps/{app}/webhook", operator, afterJoin, withApp(a.webhooks.get)},
		{"PUT /v1/apps/{app}/webhook", operator, afterJoin, withApp(a.webhooks.set)},
		{"DELETE /v1/apps/{app}/webhook", operator, afterJoin, withApp(a.webhooks.remove)},
		{"POST /v1/apps/{app}/webhook/test", operator, afterJoin, withApp(a.webhooks.test)},

		{"GET /v1/cluster", operator, anytime, withOldFields(a.cluster.status)},
		{"PUT /v1/cluster/profile", operator, afterJoin, a.cluster.setProfile},
		{"GET /v1/raft/peers", operator, anytime, a.cluster.listPeers},
		{"GET /v1/members", operator, anytime, encodeWith(oldjson.Member.Add, a.members.list)},
		{"DELETE /v1/members/{node}", operator, anytime, removeNode(a.node.Cluster.ForceRemove)},
		{"POST /v1/members/{node}/revoke", operator, anytime, removeNode(a.node.Cluster.Revoke)},
		{"POST /v1/members/{node}/drain", operator, afterJoin, a.members.drain},
		{"POST /v1/leave", operator, anytime, a.members.leave},
		{"POST /v1/invites", operator, anytime, a.members.invite},
		{"GET /v1/keys", operator, anytime, a.keys.list},
		{"POST /v1/keys", operator, anytime, a.keys.add},
		{"POST /v1/keys/{id}/use", operator, anytime, withKey(a.keys.use)},
		{"DELETE /v1/keys/{id}", operator, anytime, withKey(a.keys.drop)},

		{"POST /v1/dev/backends/{id}/stop", operator, faults, stopBackend},
		{"POST /v1/dev/links/{a}/{b}/cut", operator, faults, cutLink},

		{"GET /v1/instances", operator, afterJoin, oldRoute(a.rooms.listBackends)},
		{"GET /v1/states", operator, afterJoin, oldRoute(a.rooms.listRooms)},
		{"GET /v1/states/{state}", operator, afterJoin, oldRoute(findState(a.rooms.findRoom))},
	}
}

// endpoints returns the routes as [admin.Config] takes them.
func (a *API) endpoints() (endpoints map[string]admin.Endpoint, openToApps []string) {
	endpoints = map[string]admin.Endpoint{}
	for _, row := range a.routes() {
		endpoints[row.pattern] = func(r *http.Request) (any, error) {
			if err := a.checkJoined(); err != nil && row.phase == afterJoin {
				return nil, err
			}
			return row.endpoint(r)
		}
		if row.access == ownApp {
			openToApps = append(openToApps, row.pattern)
		}
	}
	return endpoints, openToApps
}

func (a *API) status(*http.Request) (any, error) { return a.node.Status(), nil }

func noBots(*http.Request) (any, error) {
	return nil, admin.NotFound.Errorf("simulate a fault: this node has no bots; run 'trunkline dev --bots 20'")
}
