package admin

import (
	"context"
	"io"
	"net/netip"
	"time"
)

// This file keeps the type and method names of release 0.1.0, as deprecated aliases and wrappers of the current ones.

type (
	// Deprecated: Use [AddKeyRequest].
	AddKey = AddKeyRequest
	// Deprecated: Use [AddSecretRequest].
	AddSecret = AddSecretRequest
	// Deprecated: Use [CreateAppRequest].
	CreateApp = CreateAppRequest
	// Deprecated: Use [InviteRequest].
	NewInvite = InviteRequest
	// Deprecated: Use [NodePair].
	Pair = NodePair
	// Deprecated: Use [RemovedNode].
	Removed = RemovedNode
	// Deprecated: Use [DNSRoute].
	Route = DNSRoute
	// Deprecated: Use [TokenRequest].
	TestToken = TokenRequest
	// Deprecated: Use [RoomLocation].
	Where = RoomLocation
	// Deprecated: Use [RoomLocationList].
	WhereList = RoomLocationList
)

// Deprecated: Use [Client.ForNode].
func (c *Client) At(node string) *Client { return c.ForNode(node) }

// Deprecated: Use [Client.CheckHealth].
func (c *Client) Health(ctx context.Context) error { return c.CheckHealth(ctx) }

// Deprecated: Use [Client.CreateInvite].
func (c *Client) Invite(ctx context.Context, ttl time.Duration) (Invite, error) {
	return c.CreateInvite(ctx, ttl)
}

// Deprecated: Use [Client.Readiness].
func (c *Client) Ready(ctx context.Context) (Readiness, error) { return c.Readiness(ctx) }

// Deprecated: Use [Client.ExplainDNS].
func (c *Client) Route(ctx context.Context, addr netip.Addr) (DNSRoute, error) {
	return c.ExplainDNS(ctx, addr)
}

// Deprecated: Use [Client.DownloadSnapshot].
func (c *Client) Snapshot(ctx context.Context, w io.Writer) error { return c.DownloadSnapshot(ctx, w) }

// Deprecated: Use [Client.FindRoom].
func (c *Client) Where(ctx context.Context, app, room string) ([]RoomLocation, error) {
	return c.FindRoom(ctx, app, room)
}
