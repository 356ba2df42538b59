package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// BanRequest is the body of POST /v1/apps/{app}/bans.
type BanRequest struct {
	User            string `json:"user"`
	DurationSeconds int64  `json:"durationSeconds"`
	Reason          string `json:"reason,omitempty"` // sent to the user's clients
}

// Ban describes a user who may neither join nor create the rooms of an app.
type Ban struct {
	User    string    `json:"user"`
	Reason  string    `json:"reason,omitempty"`
	Expires time.Time `json:"expires"`
}

// BanList is the response of GET /v1/apps/{app}/bans.
type BanList struct {
	Bans []Ban `json:"bans"`
}

func bansPath(app string) string { return "/v1/apps/" + url.PathEscape(app) + "/bans" }

// Bans returns an app's active bans, ordered by user ID.
func (c *Client) Bans(ctx context.Context, app string) (l BanList, err error) {
	return l, c.do(ctx, http.MethodGet, bansPath(app), nil, nil, &l)
}

// BanUser makes every node disconnect and reject a user. The ban replaces the user's previous ban.
func (c *Client) BanUser(ctx context.Context, app string, req BanRequest) (b Ban, err error) {
	return b, c.do(ctx, http.MethodPost, bansPath(app), nil, req, &b)
}

// UnbanUser lifts a user's ban. It fails with [NotFound] if the user has no ban.
func (c *Client) UnbanUser(ctx context.Context, app, user string) error {
	return c.do(ctx, http.MethodDelete, bansPath(app), url.Values{"user": {user}}, nil, nil)
}
