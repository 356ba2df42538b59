package admin

import (
	"context"
	"net/http"
)

// CurrentNodes is the body and the response of PUT /v1/cluster/current-nodes, with which 'trunkline deploy' names the nodes whose hosts
// have the live release. The cluster then rejects the backends that a deploy has started on any other host.
type CurrentNodes struct {
	Nodes []string `json:"nodes"` // empty to restrict nothing
	App   string   `json:"app"`   // the ID of the deployed game; the backends of other apps are not restricted
	// Static is the directory of the web client. Any other node that has it as its --static serves that of one of the Nodes instead.
	Static string `json:"static,omitempty"`
}

// SetCurrentNodes replaces the nodes whose hosts have the live release.
func (c *Client) SetCurrentNodes(ctx context.Context, req CurrentNodes) error {
	return c.do(ctx, http.MethodPut, "/v1/cluster/current-nodes", nil, req, new(CurrentNodes))
}
