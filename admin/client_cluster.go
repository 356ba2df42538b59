package admin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

// Members returns the cluster's nodes with their status and Raft role.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	var l MemberList
	err := c.do(ctx, http.MethodGet, "/v1/members", nil, nil, &l)
	return l.Members, err
}

// ClusterStatus returns the cluster's leader, voters and profile, the status of every node, and the nodes that cannot reach each other.
func (c *Client) ClusterStatus(ctx context.Context) (s ClusterStatus, err error) {
	return s, c.do(ctx, http.MethodGet, "/v1/cluster", nil, nil, &s)
}

// Peers returns the servers in the Raft configuration, with the current leader and term.
func (c *Client) Peers(ctx context.Context) (p Peers, err error) {
	return p, c.do(ctx, http.MethodGet, "/v1/raft/peers", nil, nil, &p)
}

// Leave removes the responding node from its cluster. The node then shuts down.
func (c *Client) Leave(ctx context.Context) (r RemovedNode, err error) {
	return r, c.do(ctx, http.MethodPost, "/v1/leave", nil, nil, &r)
}

// ForceRemove removes a dead node from the cluster.
func (c *Client) ForceRemove(ctx context.Context, node string) (r RemovedNode, err error) {
	return r, c.do(ctx, http.MethodDelete, "/v1/members/"+url.PathEscape(node), nil, nil, &r)
}

// Revoke bans a node from the cluster.
func (c *Client) Revoke(ctx context.Context, node string) (r RemovedNode, err error) {
	return r, c.do(ctx, http.MethodPost, "/v1/members/"+url.PathEscape(node)+"/revoke", nil, nil, &r)
}

// DownloadSnapshot writes a snapshot of the table to w. On error, the caller must discard the partial output.
func (c *Client) DownloadSnapshot(ctx context.Context, w io.Writer) error {
	resp, err := c.send(ctx, http.MethodGet, "/v1/snapshot", nil, nil, 0)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if _, err := io.Copy(w, resp.Body); err != nil {
		return fmt.Errorf("download snapshot from %s: %w", c.addr, err)
	}
	return nil
}

// CreateInvite creates an invite, which is a secret that lets one new node join the cluster before ttl has passed.
func (c *Client) CreateInvite(ctx context.Context, ttl time.Duration) (i Invite, err error) {
	return i, c.do(ctx, http.MethodPost, "/v1/invites", nil, InviteRequest{TTLSeconds: int32(ttl / time.Second)}, &i)
}

// Keys lists the fingerprints of the cluster secrets, and which live members have each secret.
func (c *Client) Keys(ctx context.Context) (l KeyList, err error) {
	return l, c.do(ctx, http.MethodGet, "/v1/keys", nil, nil, &l)
}

// AddKey adds a cluster secret to the key file of every live member, and returns its ID. If req.Secret is empty, the node generates
// the secret.
func (c *Client) AddKey(ctx context.Context, req AddKeyRequest) (k KeyID, err error) {
	return k, c.do(ctx, http.MethodPost, "/v1/keys", nil, req, &k)
}

// UseKey makes the cluster secret with the given ID the primary secret on all nodes.
func (c *Client) UseKey(ctx context.Context, id string) (k KeyID, err error) {
	return k, c.do(ctx, http.MethodPost, "/v1/keys/"+url.PathEscape(id)+"/use", nil, nil, &k)
}

// DropKey removes the cluster secret with the given ID from the key file of every live member.
func (c *Client) DropKey(ctx context.Context, id string) error {
	return c.do(ctx, http.MethodDelete, "/v1/keys/"+url.PathEscape(id), nil, nil, nil)
}

// SetProfile changes the cluster's profile, and returns the status after the change. A change to "one-region" takes about 15 seconds.
func (c *Client) SetProfile(ctx context.Context, profile string) (s ClusterStatus, err error) {
	return s, c.do(ctx, http.MethodPut, "/v1/cluster/profile", nil, ProfileRequest{profile}, &s)
}

// DrainNode marks a node as draining, and has it give up its leadership and redirect or close the clients or the tunnel that req
// selects. With req.Cancel, it ends the draining instead. It returns the clients and tunnels that are left on the node.
func (c *Client) DrainNode(ctx context.Context, node string, req NodeDrainRequest) (d NodeDrain, err error) {
	return d, c.do(ctx, http.MethodPost, "/v1/members/"+url.PathEscape(node)+"/drain", nil, req, &d)
}
