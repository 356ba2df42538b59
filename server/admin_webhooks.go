package server

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/internal/usertext"
	"github.com/trunkline-edge/trunkline/server/webhook"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	webhookRecords = "webhooks"
	// webhookLevel excludes nodes of version 0.1.0, which would send none of their events.
	webhookLevel = 2
)

var methodWebhookCounts = rpc.Raw{Name: "webhook-counts", Bulk: true}

func webhookRecord(app string) string { return path.Join(webhookRecords, app) }

func (n *node) isListed(app string) bool {
	id, err := wire.ParseAppID(app)
	a, _ := n.cluster.Table().App(id)
	return err == nil && a.Listed
}

func (n *node) readWebhook(app string) (hook webhook.Hook, err error) {
	data, ok := n.cluster.Record(webhookRecord(app))
	if !ok || !n.isListed(app) || json.Unmarshal(data, &hook) != nil {
		return hook, admin.NotFound.Errorf("app %.12s has no webhook; create one with 'trunkline apps webhook set'", app)
	}
	return hook, nil
}

func (n *node) readWebhooks() map[string]webhook.Hook {
	hooks := map[string]webhook.Hook{}
	for _, record := range n.cluster.Records(webhookRecords) {
		if hook, err := n.readWebhook(path.Base(record)); err == nil {
			hooks[path.Base(record)] = hook
		}
	}
	return hooks
}

// deleteUnusedWebhooks deletes the records of apps that are not listed. It runs after an app is deleted. That step can be
// interrupted, so it also runs before an app is created, which must not inherit a webhook.
func (n *node) deleteUnusedWebhooks(ctx context.Context) error {
	for _, record := range n.cluster.Records(webhookRecords) {
		if n.isListed(path.Base(record)) {
			continue
		}
		if err := n.cluster.DeleteRecords(ctx, record); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) setWebhook(r *http.Request, id wire.AppID) (any, error) {
	var req admin.WebhookRequest
	if err := admin.Decode(r, &req); err != nil {
		return nil, err
	}
	if err := n.cluster.Barrier(r.Context()); err != nil { // a stale table would replace the current secret
		return nil, apiError(err)
	}
	app, generated := id.String(), ""
	previous, missing := n.readWebhook(app)
	if req.Secret == "" && missing != nil {
		generated = webhook.NewSecret()
	}
	hook := webhook.Hook{URL: usertext.Trim(req.URL), Secret: cmp.Or(req.Secret, generated, previous.Secret), Kinds: slices.Compact(slices.Sorted(slices.Values(splitList(strings.Join(req.Kinds, ",")))))}
	switch err := hook.Check(); {
	case err != nil:
		return nil, admin.BadRequest.Errorf("%v", err)
	case !n.isListed(app):
		return nil, admin.NotFound.Errorf("app %.12s does not exist or is unlisted; create it with 'trunkline apps create'", app)
	case n.cluster.Table().Level() < webhookLevel:
		return nil, admin.NotYet.Errorf("webhooks need feature level %d; upgrade all nodes, and see 'trunkline status'", webhookLevel)
	case missing != nil && len(n.readWebhooks()) >= webhook.MaxHooks:
		return nil, admin.Refused.Errorf("the cluster has reached its limit of %d webhooks; remove one with 'trunkline apps webhook remove'", webhook.MaxHooks)
	}
	data, _ := json.Marshal(hook) // encoding strings cannot fail
	if err := n.cluster.PutRecord(r.Context(), webhookRecord(app), data); err != nil {
		return nil, apiError(err)
	}
	out := n.describeWebhook(r.Context(), app, hook)
	out.Secret = generated
	return out, nil
}

func (n *node) getWebhook(r *http.Request, id wire.AppID) (any, error) {
	hook, err := n.readWebhook(id.String())
	if err != nil {
		return nil, err
	}
	return n.describeWebhook(r.Context(), id.String(), hook), nil
}

// describeWebhook also makes every responding node apply the webhook.
func (n *node) describeWebhook(ctx context.Context, app string, hook webhook.Hook) admin.Webhook {
	out := admin.Webhook{App: app, Origin: hook.Origin(), Kinds: emptyIfNil(hook.Kinds)}
	out.Nodes, out.Unresponsive = callAllNodes(ctx, n, methodWebhookCounts, n.countDeliveries, webhookQuery{app, n.cluster.Table().Index()})
	slices.SortFunc(out.Nodes, func(a, b admin.WebhookNode) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return out
}

type webhookQuery struct {
	App   string
	Index uint64 // of the caller's table
}

func (n *node) countDeliveries(ctx context.Context, q webhookQuery) admin.WebhookNode {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if n.cluster.Table().WaitIndex(ctx, q.Index) == nil {
		n.webhooks.Refresh(ctx)
	}
	counts := n.webhooks.Counts(q.App)
	counts.UsageOff = n.usage == nil
	return counts
}

func (n *node) removeWebhook(r *http.Request, id wire.AppID) (any, error) {
	if _, err := n.readWebhook(id.String()); err != nil {
		return nil, err
	}
	return nil, apiError(n.cluster.DeleteRecords(r.Context(), webhookRecord(id.String())))
}

func (n *node) testWebhook(r *http.Request, id wire.AppID) (any, error) {
	hook, err := n.readWebhook(id.String())
	if err != nil {
		return nil, err
	}
	if err := n.webhooks.Test(r.Context(), id.String(), hook); err != nil {
		return nil, admin.Unreachable.Errorf("send a test message from node %s: %v; check the receiver and its URL", n.cfg.NodeID, err)
	}
	return nil, nil
}
