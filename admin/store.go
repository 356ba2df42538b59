package admin

import (
	"context"
	"net/http"
)

// AdoptStoreRequest is the body of POST /v1/adopt-store. It names the backend whose store is declared to have all rooms of its app.
type AdoptStoreRequest struct {
	Backend string `json:"backend"` // ID or name
}

// AdoptStore declares that a backend's store has all rooms of its app. A room that the store lacks then starts empty. The app is
// required only if several apps have a backend of that name.
func (c *Client) AdoptStore(ctx context.Context, app string, req AdoptStoreRequest) (b Backend, err error) {
	return b, c.do(ctx, http.MethodPost, "/v1/adopt-store", appFilter(app), req, &b)
}
