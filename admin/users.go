package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// UserData is the response to GET /v1/apps/{app}/users?user=ID. GET /v1/events has the user's events.
type UserData struct {
	App          string       `json:"appId"`
	Login        *Login       `json:"login"` // nil for an anonymous user, and for a user with a token of the app's own server
	Ban          *Ban         `json:"ban"`
	Disconnects  []Disconnect `json:"disconnects"`
	Unresponsive []string     `json:"unresponsiveNodes,omitempty"` // nodes whose disconnects are missing
}

// Login is the stored record of a user's last login.
type Login struct {
	Type string    `json:"type"`
	Name string    `json:"name"`
	Time time.Time `json:"time"` // updated at most once a day
}

// DeletedUser is the response to DELETE /v1/apps/{app}/users?user=ID. It describes what remains.
type DeletedUser struct {
	App          string   `json:"appId"`
	Ban          *Ban     `json:"ban"`
	OpenSessions int      `json:"openSessions"`                // the nodes record the later events of these sessions
	Unresponsive []string `json:"unresponsiveNodes,omitempty"` // nodes that keep the user's disconnects until they restart
}

// UserList is the response to GET /v1/apps/{app}/users?name=TEXT.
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
	err := c.do(ctx, http.MethodGet, usersPath(app), url.Values{"name": {text}}, nil, &l)
	return l.Users, err
}

func usersPath(app string) string { return "/v1/apps/" + url.PathEscape(app) + "/users" }

// UserData returns the login record, the ban and the recent disconnects of a user ID.
func (c *Client) UserData(ctx context.Context, app, user string) (d UserData, err error) {
	return d, c.do(ctx, http.MethodGet, usersPath(app), url.Values{"user": {user}}, nil, &d)
}

// DeleteUser deletes the login record, the events and the recent disconnects of a user ID on every node.
func (c *Client) DeleteUser(ctx context.Context, app, user string) (d DeletedUser, err error) {
	return d, c.do(ctx, http.MethodDelete, usersPath(app), url.Values{"user": {user}}, nil, &d)
}
