package admin

import (
	"context"
	"net/http"
)

// AdoptStoreRequest is the body of POST /v1/adopt-store. It names the backend whose store is declared to have all rooms of its app.
type AdoptStoreRequest struct {
	Backend string `json:"backend"` // ID or name
}

// StoreProblem is the reason why a backend's store gets no room.
type StoreProblem string

// These are the values of a StoreProblem.
const (
	StoreOther    StoreProblem = "other-store"    // the backend has no store, or not its app's
	StoreForeign  StoreProblem = "foreign-store"  // the store belongs to another cluster or app
	StoreOutdated StoreProblem = "outdated-store" // the store is an old copy of the app's
)

// These are the values of StoreScan.State.
const (
	StoreScanPending = "pending" // no backend has begun; the leader's log says why if that lasts
	StoreScanRunning = "running"
	StoreScanDone    = "done"
)

// StoreScan is the progress of the search for alarms and unsent posts in a store.
type StoreScan struct {
	State   string `json:"state"`
	Rooms   uint64 `json:"rooms"`   // scanned so far
	Found   uint64 `json:"found"`   // rooms that the cluster will load, or has loaded
	Skipped uint64 `json:"skipped"` // rooms that are corrupt or belong to another app
}

// AdoptStore declares that a backend's store has all rooms of its app, and has the cluster scan it for alarms and unsent posts, even if
// it already is the app's store. It also takes the store from another cluster. A room that the store lacks then starts empty.
// The app is required only if several apps have a backend of that name.
func (c *Client) AdoptStore(ctx context.Context, app string, req AdoptStoreRequest) (b Backend, err error) {
	return b, c.do(ctx, http.MethodPost, "/v1/adopt-store", appFilter(app), req, &b)
}
