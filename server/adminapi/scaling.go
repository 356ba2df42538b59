package adminapi

import (
	"net/http"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/server/scaling"
	"github.com/trunkline-edge/trunkline/wire"
)

// scalingHandler serves the signal for autoscalers.
type scalingHandler struct {
	table        *placement.Table
	signal       *scaling.Signal
	checkCluster func() error
}

// get fails on a node without a lease, because an autoscaler should rather keep its backends than act on a stale table.
func (h *scalingHandler) get(r *http.Request, app wire.AppID) (any, error) {
	if err := h.checkCluster(); err != nil {
		return nil, admin.Unavailable.Errorf("read scaling signal: %v", err)
	}
	if _, ok := h.table.App(app); !ok {
		return nil, apiError(placement.ErrNoApp)
	}
	return h.signal.Read(r.Context(), app), nil
}
