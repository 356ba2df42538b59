package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// UserData is the response to GET /v1/apps/{app}/users?user=ID. It has a user's login record, ban and recent disconnects, and the nodes
// that did not respond. GET /v1/events has the user's events.
type UserData struct {
	App          string       `json:"appId"`
	Login        *Login       `json:"login"` // nil for an anonymous user, and for a user with a token of the app's own server
	Ban          *Ban         `json:"ban"`
	Disconnects  []Disconnect `json:"disconnects"`
	Unresponsive []string     `json:"unresponsiveNodes,omitempty"` // nodes whose disconnects are missing
}

// Login is the stored record of a user's last login: its type, the user's name and the time.
type Login struct {
	Type string    `json:"type"`
	Name string    `json:"name"`
	Time time.Time `json:"time"` // updated at most once a day
}

// DeletedUser is the response to DELETE /v1/apps/{app}/users?user=ID. It describes what remains of the user: a ban, open sessions, and
// the nodes that did not respond and so keep the user's disconnects.
type DeletedUser struct {
	App          string   `json:"appId"`
	Ban          *Ban     `json:"ban"`
	OpenSessions int      `json:"openSessions"`                // the nodes record the later events of these sessions
	Unresponsive []string `json:"unresponsiveNodes,omitempty"` // nodes that keep the user's disconnects until they restart
}

// UserList is the response to GET /v1/apps/{app}/users?name=TEXT. It lists the recent users whose ID or display name is that text.
type UserList struct {
	Users []User `json:"users"`
}

// User is a user's ID and display name.
type User struct {
	ID   string `json:"user"`
	Name string `json:"name,omitempty"`
}

// FindUsers returns the recent users who have the text as their ID, or as their display name in any letter case.
func (c *Client) FindUsers(ctx context.Context, app, text string) ([]User, error) {
	var l UserList
	err := c.do(ctx, http.MethodGet, appPath(app)+"/users", url.Values{"name": {text}}, nil, &l)
	return l.Users, err
}

// UserData returns the login record, the ban and the recent disconnects of a user ID.
func (c *Client) UserData(ctx context.Context, app, user string) (d UserData, err error) {
	return d, c.do(ctx, http.MethodGet, appPath(app)+"/users", url.Values{"user": {user}}, nil, &d)
}

// DeleteUser deletes the login record, the events and the recent disconnects of a user ID on every node. It returns what remains of the
// user, such as a ban or open sessions.
func (c *Client) DeleteUser(ctx context.Context, app, user string) (d DeletedUser, err error) {
	return d, c.do(ctx, http.MethodDelete, appPath(app)+"/users", url.Values{"user": {user}}, nil, &d)
}

// BanRequest is the body of POST /v1/apps/{app}/bans. It says which user to ban, for how long, and with which reason.
type BanRequest struct {
	User            string `json:"user"`
	DurationSeconds int64  `json:"durationSeconds"`
	Reason          string `json:"reason,omitempty"` // sent to the user's clients
}

// Ban names a user who may neither join nor create the rooms of an app, with the reason and the time at which the ban expires.
type Ban struct {
	User    string    `json:"user"`
	Reason  string    `json:"reason,omitempty"`
	Expires time.Time `json:"expires"`
}

// BanList is the response of GET /v1/apps/{app}/bans, which lists an app's active bans.
type BanList struct {
	Bans []Ban `json:"bans"`
}

// Bans returns an app's active bans, ordered by user ID.
func (c *Client) Bans(ctx context.Context, app string) (l BanList, err error) {
	return l, c.do(ctx, http.MethodGet, appPath(app)+"/bans", nil, nil, &l)
}

// BanUser makes every node disconnect a user, and reject that user for the duration in req. The ban replaces the user's previous ban.
func (c *Client) BanUser(ctx context.Context, app string, req BanRequest) (b Ban, err error) {
	return b, c.do(ctx, http.MethodPost, appPath(app)+"/bans", nil, req, &b)
}

// UnbanUser lifts a user's ban. It fails with [NotFound] if the user has no ban.
func (c *Client) UnbanUser(ctx context.Context, app, user string) error {
	return c.do(ctx, http.MethodDelete, appPath(app)+"/bans", url.Values{"user": {user}}, nil, nil)
}
