package admin

import "time"

// These are the roles of a console's [Viewer]: an operator sees the whole cluster, and an app only itself.
const (
	RoleOperator = "operator" // sees the whole cluster
	RoleApp      = "app"      // sees one app
)

// Viewer is the response to GET /v1/viewer, which tells the console who is using it: the role, the kind of login, the visible apps, and
// some facts about the node. A browser that must log in first gets status 401.
type Viewer struct {
	Role       string      `json:"role"`
	LoggedIn   bool        `json:"loggedIn"` // whether the request had a login cookie, which DELETE /v1/console/login removes
	ReadOnly   bool        `json:"readOnly"` // whether the viewer came by a share link, and can change nothing
	NodeID     string      `json:"nodeId"`
	Apps       []ViewerApp `json:"apps"`
	ClientURL  string      `json:"clientUrl"`  // this node's client port
	PeerURLs   []string    `json:"peerUrls"`   // other nodes' client ports; the console may connect to no further origins
	Dev        bool        `json:"dev"`        // whether 'trunkline dev' runs the node
	DevActions bool        `json:"devActions"` // whether the viewer can stop the backends of bots, and cut links
}

// ViewerApp has the ID and name of an app that the user of a console can see. The dev app is named "dev".
type ViewerApp struct {
	ID   string `json:"appId"`
	Name string `json:"name,omitempty"`
}

// LoginCode is the response to POST /v1/console/codes: a one-time code that logs a browser in, with its app and its expiry. The console
// reads the code from its URL: /#once=CODE.
type LoginCode struct {
	Code    string    `json:"code"`
	App     string    `json:"appId,omitempty"` // the only app that the login shows; empty for an operator
	Expires time.Time `json:"expires"`
}

// LoginRequest is the request body of POST /v1/console/login. It has exactly one credential: a one-time code, an app's secret or the
// token of a share link. The response sets a cookie.
type LoginRequest struct {
	Code      string `json:"code,omitempty"`
	AppSecret string `json:"appSecret,omitempty"`
	Share     string `json:"share,omitempty"` // Share.Token
}

// Live is what the console shows of a running cluster: samples of its load, events, nodes, links, backends, rooms and recent failures.
// It is the data of one unnamed server-sent event of GET /v1/live?app=. The node sends an event every second.
//
// In the first event of a stream, Samples and Events hold the recent past. In later events, they hold only new entries. Both
// lists are sorted oldest first. The other fields always hold the current state. No list is null.
type Live struct {
	Samples  []Sample    `json:"samples"`
	Events   []LiveEvent `json:"events"`
	Nodes    []LiveNode  `json:"nodes"`
	Links    []LiveLink  `json:"links"`    // empty in the stream of one app
	Backends []Backend   `json:"backends"` // the first MaxLiveBackends
	Rooms    []Room      `json:"rooms"`    // up to MaxLiveRooms: failing and hung ones, and those with the most sessions

	// Health is what GET /v1/problems returns for the stream's app, or for all apps. It is empty while the node has no lease.
	Health []AppHealth `json:"health"`

	Failures []LiveFailure `json:"failures"` // of the last five minutes, oldest first; the last one of each of MaxLiveFailures rooms
	// ProcessProblems has the latest MaxLiveFailures kinds of trouble with the processes that agents run for rooms.
	ProcessProblems []ProcessProblem `json:"processProblems,omitempty"`

	Network *DevNetwork `json:"network,omitempty"` // only from 'trunkline dev'
}

// Maximum lengths of the lists in [Live].
const (
	MaxLiveSamples  = 300
	MaxLiveEvents   = 100
	MaxLiveBackends = 200
	MaxLiveRooms    = 500
	MaxLiveFailures = 100
)

// Sample holds the numbers of sessions, rooms and backends and the traffic rates at one moment, summed over the nodes that responded.
type Sample struct {
	Time             time.Time      `json:"time"`
	Sessions         int            `json:"sessions"`
	SessionsByRegion map[string]int `json:"sessionsByRegion"` // lacks a region without a responding node
	Rooms            int            `json:"rooms"`
	Backends         int            `json:"backends"`
	PerSecond        *Rates         `json:"perSecond,omitempty"` // missing in the stream of one app, and in the first sample after a pause
}

// Rates holds the messages, joins, leaves and HTTP requests per second, of all apps together.
type Rates struct {
	Messages float64 `json:"messages"` // counted for each recipient, at each node that forwards the message
	Joins    float64 `json:"joins"`
	Leaves   float64 `json:"leaves"`
	Requests float64 `json:"requests"` // HTTP requests to rooms
}

// LiveEvent describes a change in the cluster for the console, with its time, its text, its app, and whether it is a failure.
type LiveEvent struct {
	Time    time.Time `json:"time"`
	Text    string    `json:"text"`            // complete sentences
	Warning bool      `json:"warning"`         // whether the change is a failure
	App     string    `json:"appId,omitempty"` // empty for nodes and links
}

// LiveFailure names a handler whose failure has made a backend release or refuse a room, with the room, its app and the time.
type LiveFailure struct {
	Time    time.Time `json:"time"`
	App     string    `json:"appId"`
	Room    string    `json:"room"`
	Name    string    `json:"name,omitempty"` // set only if the stream has had the room's name
	Handler string    `json:"handler"`        // like Assignment.FailedHandler
}

// These are the values of [LiveNode.Status], which says whether a node is live, draining, not responding or gone.
const (
	NodeLive     = "live"
	NodeDraining = "draining"
	NodeSilent   = "silent" // the node did not respond, so its sessions are unknown
	NodeGone     = "gone"   // the node has stopped or has lost its lease
)

// LiveNode describes a node on the console's map: its region, status, number of sessions and position, and whether it is the leader.
type LiveNode struct {
	NodeID   string    `json:"nodeId"`
	Region   string    `json:"region"`
	Status   string    `json:"status"`
	Leader   bool      `json:"leader"`
	Sessions int       `json:"sessions"`
	Position *Position `json:"position,omitempty"` // missing if unknown; the nodes of a region may share a position
}

// Position is a place on Earth, in degrees.
type Position struct {
	Latitude  float64 `json:"latitude"`
	Longitude float64 `json:"longitude"`
}

// LiveLink says whether the link between two nodes is connected. From sorts before To.
type LiveLink struct {
	From      string `json:"from"`
	To        string `json:"to"`
	Connected bool   `json:"connected"`
}
