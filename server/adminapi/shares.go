package adminapi

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Each share link has an empty record, named shares/APP/EXPIRY-RANDOM. Deleting the record ends the link.
const (
	shareRecords = "shares"
	maxShares    = 256 // leaves most of placement.MaxRecords to certificates and invites
)

// shareHandler serves the links that let anyone watch an app in the console.
type shareHandler struct {
	cluster *cluster.Node
	sign    func(app, id string, expires time.Time) admin.Share
	log     *slog.Logger
}

func (h *shareHandler) exists(app, id string) bool {
	_, ok := h.cluster.Table().Record(shareRecords + "/" + app + "/" + id)
	return ok
}

func shareHasExpired(record string) bool {
	var expiry int64
	_, _ = fmt.Sscanf(path.Base(record), "%d-", &expiry) // a malformed name counts as expired
	return time.Now().Unix() >= expiry
}

func (h *shareHandler) create(r *http.Request, app wire.AppID) (any, error) {
	var req admin.ShareRequest
	if err := admin.Decode(r, &req); err != nil {
		return nil, err
	}
	if req.DurationSeconds < 1 || req.DurationSeconds > int64(admin.MaxShareDuration/time.Second) {
		return nil, admin.BadRequest.Errorf("share app: invalid duration of %d seconds; set --for or durationSeconds to between 1s and %dd",
			req.DurationSeconds, admin.MaxShareDuration/(24*time.Hour))
	}
	if _, ok := h.cluster.Table().App(app); !ok {
		return nil, apiError(placement.ErrNoApp)
	}
	if err := h.makeRoom(r.Context()); err != nil {
		return nil, err
	}
	expires := time.Unix(time.Now().Unix()+1+req.DurationSeconds, 0).UTC() // rounded up
	id := fmt.Sprintf("%d-%s", expires.Unix(), rand.Text()[:8])
	if err := h.cluster.PutRecord(r.Context(), path.Join(shareRecords, app.String(), id), nil); err != nil {
		return nil, apiError(err)
	}
	h.log.Info("an operator created a share link", "app", app.String(), "expires", expires)
	return admin.Created{Result: h.sign(app.String(), id, expires)}, nil
}

// makeRoom deletes the records of expired links, and fails if the remaining links have reached their limit.
func (h *shareHandler) makeRoom(ctx context.Context) error {
	active := 0
	for _, record := range h.cluster.Records(shareRecords) {
		if !shareHasExpired(record) {
			active++
		} else if err := h.cluster.DeleteRecords(ctx, record); err != nil {
			return apiError(err)
		}
	}
	if active >= maxShares {
		return admin.Refused.Errorf("share app: the cluster has reached its limit of %d links; end some with 'trunkline apps unshare'", maxShares)
	}
	return nil
}

func (h *shareHandler) endAll(r *http.Request, app wire.AppID) (any, error) {
	return endShares(r.Context(), h.cluster, app)
}

func endShares(ctx context.Context, c *cluster.Node, app wire.AppID) (result admin.EndedShares, _ error) {
	root := path.Join(shareRecords, app.String())
	for _, record := range c.Records(root) {
		if !shareHasExpired(record) {
			result.Ended++
		}
	}
	return result, apiError(c.DeleteRecords(ctx, root))
}
