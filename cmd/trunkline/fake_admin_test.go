package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/wire"
)

var (
	shopApp = wire.AppIDOf("shop-secret-of-22-bytes").String()
	gameApp = wire.AppIDOf("dev-secret").String()
)

var fakeNow = time.Unix(1_800_000_000, 0).UTC()

func fakeStatus() admin.Status {
	return admin.Status{
		NodeID: "n1", Region: "eu", Version: "v1.2.3", LeaseID: 4, StartedAt: time.Unix(1_800_000_000, 0).UTC(), Ready: false, Draining: true,
		AppsMode: "listed", PublicURL: "https://edge.example.com", TLS: "both", CAFile: "/tmp/ca.pem", TableIndex: 99,
		Addresses: map[string][]string{"client": {"127.0.0.1:8080", "[::1]:8080"}, "admin": {"127.0.0.1:7180"}},
		Apps:      2, Backends: 1, Rooms: 2, Sessions: 3,
		Certificates: []admin.Certificate{
			{Names: []string{"edge.example.com", "www.example.com"}, Expires: time.Unix(1_805_000_000, 0).UTC()}, {Names: []string{"new.example.com"}},
		},
	}
}

var fakeBackend = admin.Backend{
	ID: 12, App: gameApp, BackendName: "store-1", Kind: "native", Region: "eu", Capacity: 500, Load: 415, NodeID: "n1", LeaseID: 4, Gen: 2, Connected: true,
	Remote: "127.0.0.1:5000", RTTMillis: 0.4, Rooms: 2, Sessions: 3,
}

var fakeRooms = []admin.Room{
	{App: gameApp, Room: "1z", Status: "firm", Backend: 12, BackendName: "store-1", NodeID: "n1", Region: "eu", Epoch: 77, Sessions: 3},
	{App: shopApp, Room: "1z", Name: "Café №7", Status: "free", Backend: 9, Epoch: 78, Tainted: "old"},
}

var fakeApps = []admin.App{
	{ID: gameApp, Secrets: []string{gameApp}},
	{ID: shopApp, Listed: true, Secrets: []string{shopApp, gameApp}, Settings: admin.Settings{Name: "shop", MaxRooms: 5, MaxMessage: 1024, Greeting: true, FollowPlayers: true, PinnedLogin: []byte(`{"anonymous":{}}`)}},
}

var fakeMembers = []admin.Member{
	{NodeID: "n1", Number: 1, Boot: 2, LeaseID: 4, Region: "eu", NodeAddr: "10.0.0.1:7947", GossipAddr: "10.0.0.1:7946", Version: "v1.2.3", Status: "live", Role: "voter", Leader: true, LeaseMillis: 5400},
	{NodeID: "n2", Number: 2, Boot: 1, LeaseID: 9, Region: "eu", NodeAddr: "10.0.0.2:7947", GossipAddr: "10.0.0.2:7946", Version: "v1.2.3", Status: "live", Role: "voter", Draining: true, LeaseMillis: 5100, Lag: 2},
	{NodeID: "n3", Number: 3, Boot: 1, LeaseID: 12, Region: "us", NodeAddr: "10.0.0.3:7947", GossipAddr: "10.0.0.3:7946", Version: "v1.2.4", Status: "suspect", Role: "non-voter", LeaseMillis: 800, Lag: 31},
	{NodeID: "n4", Status: "live", Role: "joining", GossipAddr: "10.0.0.4:7946", LeaseMillis: -1, Lag: -1},
}

// fakeCluster returns a cluster status in which n4 does not respond and the link between n2 and n3 is down.
func fakeCluster() admin.ClusterStatus {
	status := admin.ClusterStatus{
		Cluster: "shop", Incarnation: "0123456789abcdef0123456789abcdef", Generation: 1, Profile: "one-region", Region: "eu", AskedAt: "n1",
		Leader: "n1", Term: 7, Voters: []string{"n1", "n2", "n4"}, MaxVoters: 5, Level: 1,
		Nodes: []admin.NodeStatus{
			{NodeID: "n1", LeaseID: 4, Region: "eu", Version: "v1.2.3", Level: 1, Role: "voter", Leader: "n1", Term: 7, LastIndex: 120, CommitIndex: 119, AppliedIndex: 119, LeaseHeld: true, LeaseMillis: 5400, Sessions: 800, Tunnels: 2, Links: []admin.Link{{Peer: "n2", Connected: true, Unacked: 4096, Since: fakeNow}, {Peer: "n3", Connected: true, Breaks: 2, Since: fakeNow}}},
			{NodeID: "n2", LeaseID: 9, Region: "eu", Version: "v1.2.3", Level: 1, Role: "voter", Leader: "n1", Term: 7, LastIndex: 120, CommitIndex: 118, AppliedIndex: 117, ContactMillis: 40, LeaseHeld: true, LeaseMillis: 5100, Draining: true, Links: []admin.Link{{Peer: "n1", Connected: true, Since: fakeNow}, {Peer: "n3", Since: fakeNow}}},
			{NodeID: "n3", LeaseID: 12, Region: "us", Version: "v1.2.4", Level: 2, Role: "non-voter", Leader: "n1", Term: 7, LastIndex: 90, CommitIndex: 90, AppliedIndex: 88, ContactMillis: 1500, Links: []admin.Link{{Peer: "n2", Since: fakeNow}}},
			{NodeID: "n4", Error: "no answer within 2s", Links: []admin.Link{}},
		},
	}
	status.Summarize()
	return status
}

var fakePeers = admin.Peers{Leader: "n1", Term: 7, Peers: []admin.Peer{
	{ServerID: "n1.1", NodeID: "n1", Addr: "10.0.0.1:7947", Voter: true, Leader: true, Self: true},
	{ServerID: "n2.8", NodeID: "n2", Addr: "10.0.0.2:7947", Voter: true, ContactMillis: 40},
	{ServerID: "n3.11", NodeID: "n3", Addr: "10.0.0.3:7947", ContactMillis: -1},
}}

var fakeKeys = admin.KeyList{
	Cluster: "shop",
	Keys:    []admin.Key{{ID: "77aa0000", Primary: true, Missing: []string{}}, {ID: "5f2a9c01", Missing: []string{"n2"}}},
	Members: []admin.KeyMember{
		{NodeID: "n1", Primary: "77aa0000", Keys: []string{"77aa0000", "5f2a9c01"}},
		{NodeID: "n2", Primary: "77aa0000", Keys: []string{"77aa0000"}},
		{NodeID: "n4", Error: "no answer within 2s", Keys: []string{}},
	},
}

// startFakeAdmin starts an admin API with fixed responses and returns its URL. Other requests fail with status 404.
func startFakeAdmin(t *testing.T) string {
	other, changed := fakeStatus(), fakeApps[1]
	other.NodeID, other.LeaseID = "n2", 9
	changed.Settings.MaxRooms = 8
	responses := map[string]any{
		"GET /readyz?verbose=": admin.Readiness{Checks: []admin.Check{
			{Name: "serving", Detail: "the node is stopping"}, {Name: "cluster", Detail: "the table is 3 entries behind"},
		}},
		"GET /readyz?node=n2&verbose=": admin.Readiness{Ready: true, Checks: []admin.Check{{Name: "serving", OK: true}}},

		"GET /v1/status":           fakeStatus(),
		"GET /v1/status?node=n2":   other,
		"GET /v1/backends?node=n2": admin.BackendList{Backends: []admin.Backend{fakeBackend}},
		"GET /v1/cluster":          fakeCluster(),
		"GET /v1/members":          admin.MemberList{Members: fakeMembers},
		"GET /v1/raft/peers":       fakePeers,
		"GET /v1/keys":             fakeKeys,
		"GET /v1/apps":             admin.AppList{Apps: fakeApps},
		"GET /v1/viewer":           admin.Viewer{Role: admin.RoleOperator, Apps: []admin.ViewerApp{{ID: gameApp}, {ID: shopApp, Name: "shop"}}},
		"GET /v1/backends":         admin.BackendList{Backends: []admin.Backend{fakeBackend, {ID: 13, App: shopApp, BackendName: "old", Kind: "legacy", Gen: 1}}},
		"GET /v1/problems":         admin.HealthList{Apps: fakeHealth},
		"GET /v1/rooms?limit=1000": admin.RoomList{Rooms: fakeRooms},
		"GET /v1/rooms?limit=1":    admin.RoomList{Rooms: fakeRooms[:1], Next: gameApp + "/1z"},
		"GET /v1/rooms/1z":         admin.RoomLocationList{Where: []admin.RoomLocation{{Room: fakeRooms[0], Owner: &fakeBackend}, {Room: fakeRooms[1]}}},
		"GET /v1/rooms/zz":         admin.RoomLocationList{},
		"GET /v1/snapshot":         "corrupt",

		"POST /v1/leave":             admin.RemovedNode{NodeID: "n1"},
		"DELETE /v1/members/n2":      admin.RemovedNode{NodeID: "n2"},
		"DELETE /v1/members/n3":      admin.RemovedNode{NodeID: "n3"},
		"POST /v1/members/n3/revoke": admin.RemovedNode{NodeID: "n3"},
		"POST /v1/invites":           admin.Invite{Invite: "trunkline-invite-AQ", Expires: fakeNow.Add(time.Hour)},
		"POST /v1/keys":              admin.KeyID{ID: "5f2a9c01"},
		"POST /v1/keys/5f2a9c01/use": admin.KeyID{ID: "5f2a9c01"},
		"DELETE /v1/keys/77aa0000":   nil,

		"PATCH /v1/apps/" + shopApp:  changed,
		"DELETE /v1/apps/" + gameApp: nil,
		"DELETE /v1/apps/" + gameApp + "/secrets/" + gameApp + "?report=true": admin.RemovedSecret{AppID: gameApp, Fingerprint: gameApp, Disconnected: new(2)},
		"POST /v1/apps/" + gameApp + "/tokens":                                admin.Token{Token: "h.p.s", AppID: gameApp, User: "ann", Expires: fakeNow.Add(24 * time.Hour)},
	}
	return serveResponses(t, responses)
}

// serveResponses starts an admin API whose responses are keyed by method and URI, and returns its URL.
func serveResponses(t *testing.T, responses map[string]any) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response, ok := responses[r.Method+" "+r.RequestURI]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
		}
		_ = json.NewEncoder(w).Encode(response)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

var fakeHealth = []admin.AppHealth{
	{App: gameApp, Playable: true, Problems: []admin.Problem{}},
	{App: shopApp, Name: "shop", Problems: []admin.Problem{{
		Code: admin.ProblemRoomsFailing, StopsPlay: true, Message: `2 rooms are failing in "load".`,
		Next: "trunkline rooms why 1z --app shop", NextInProject: "npm run rollback",
		Rooms: []admin.ProblemRoom{{Room: "1z"}, {Room: "2z", Name: "cart:\x1b[2J"}},
	}}},
}
