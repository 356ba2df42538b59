package admin

import (
	"context"
	"net/http"
	"time"
)

// WebhookRequest is the body of PUT /v1/apps/{app}/webhook. It has the URL that receives the app's events, the kinds of event to send,
// and the webhook's secret.
type WebhookRequest struct {
	URL    string   `json:"url"`
	Kinds  []string `json:"kinds,omitzero"`   // values of Event.Kind; empty for all
	Secret string   `json:"secret,omitempty"` // default: the webhook's current secret, or a new one
}

// Webhook describes the receiver of an app's events: its origin, the kinds of event that it gets, and each node's deliveries to it.
type Webhook struct {
	App    string   `json:"appId"`
	Origin string   `json:"origin"` // the URL's scheme and host, because the rest may contain a token
	Kinds  []string `json:"kinds"`
	Secret string   `json:"secret,omitempty"` // set only in the response that has generated it

	Nodes        []WebhookNode `json:"nodes"`
	Unresponsive []string      `json:"unresponsiveNodes,omitempty"` // names of the nodes that are missing from Nodes
}

// WebhookNode counts the events that one node has delivered, queued and dropped for a webhook since the node started, and its failed
// requests. It also has the last error.
type WebhookNode struct {
	NodeID   string `json:"nodeId"`
	UsageOff bool   `json:"usageOff,omitempty"` // whether the node runs with --usage off, and so has no events

	Delivered uint64 `json:"delivered"` // number of events
	Queued    int    `json:"queued"`    // number of events
	Dropped   uint64 `json:"dropped"`   // number of events
	Failures  uint64 `json:"failures"`  // number of requests

	LastError   string    `json:"lastError,omitempty"`
	LastErrorAt time.Time `json:"lastErrorAt,omitzero"`
}

// WebhookMessage is the body of a request to a webhook. It has a type, a timestamp, and a batch of events unless it is a test.
type WebhookMessage struct {
	Type      string      `json:"type"` // "events", or "test" for a message without events
	Timestamp time.Time   `json:"timestamp"`
	Data      WebhookData `json:"data"`
}

// WebhookData holds consecutive events of one app and one node, and the number of events that the node has dropped before them.
type WebhookData struct {
	App     string  `json:"appId"`
	NodeID  string  `json:"nodeId"`
	Dropped uint64  `json:"dropped"` // events that the node has dropped since its previous delivered message
	Events  []Event `json:"events"`
}

// SetWebhook creates or replaces an app's webhook. It fails with [BadRequest] if Kinds is nil and the webhook is limited to some kinds.
// To send all kinds again, pass an empty slice.
func (c *Client) SetWebhook(ctx context.Context, app string, req WebhookRequest) (w Webhook, err error) {
	return w, c.do(ctx, http.MethodPut, appPath(app)+"/webhook", nil, req, &w)
}

// Webhook returns an app's webhook, with the deliveries of each node.
func (c *Client) Webhook(ctx context.Context, app string) (w Webhook, err error) {
	return w, c.do(ctx, http.MethodGet, appPath(app)+"/webhook", nil, nil, &w)
}

// RemoveWebhook removes an app's webhook. The nodes discard its queued events.
func (c *Client) RemoveWebhook(ctx context.Context, app string) error {
	return c.do(ctx, http.MethodDelete, appPath(app)+"/webhook", nil, nil, nil)
}

// TestWebhook makes the node send one test message to an app's webhook. It fails with [Unreachable] unless the receiver accepts the
// message.
func (c *Client) TestWebhook(ctx context.Context, app string) error {
	return c.do(ctx, http.MethodPost, appPath(app)+"/webhook/test", nil, struct{}{}, nil)
}
