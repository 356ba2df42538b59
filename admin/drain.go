package admin

import (
	"context"
	"net/http"
	"net/url"
)

// NodeDrainRequest is the body of POST /v1/members/{node}/drain. Each request marks the node as draining, transfers its
// leadership, and takes at most one further step.
type NodeDrainRequest struct {
	Cancel  bool   `json:"cancel,omitempty"`  // lets the node accept clients and tunnels again
	DryRun  bool   `json:"dryRun,omitempty"`  // checks the request and changes nothing
	Clients int    `json:"clients,omitempty"` // redirects clients at this rate per second, for at most one second
	Backend uint64 `json:"backend,omitempty"` // redirects the tunnel of this backend, and waits up to 5 s
	Force   bool   `json:"force,omitempty"`   // closes those clients or that tunnel
}

// NodeDrain lists what is still on a node.
type NodeDrain struct {
	NodeID       string       `json:"nodeId"`
	Draining     bool         `json:"draining"`
	Leader       bool         `json:"leader"`
	SDKClients   int          `json:"sdkClients"`
	OtherClients int          `json:"otherClients"` // clients without an SDK, which only Force removes
	Tunnels      []NodeTunnel `json:"tunnels"`
}

// NodeTunnel describes a tunnel in a NodeDrain.
type NodeTunnel struct {
	Backend     uint64 `json:"backend"`
	BackendName string `json:"backendName"`
	App         string `json:"appId"`
	CanRedirect bool   `json:"canRedirect"` // false for a legacy backend and for an SDK of release 0.1.0
}

// DrainNode takes one step of a node's drain, and returns what is left on the node.
func (c *Client) DrainNode(ctx context.Context, node string, req NodeDrainRequest) (d NodeDrain, err error) {
	return d, c.do(ctx, http.MethodPost, "/v1/members/"+url.PathEscape(node)+"/drain", nil, req, &d)
}
