package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

type webhookCommand struct {
	Set    webhookSetCommand    `cmd:"" help:"Send an app's events to a URL. A new signing secret is printed once."`
	Show   webhookShowCommand   `cmd:"" help:"Show an app's webhook, and each node's deliveries and failures."`
	Test   webhookTestCommand   `cmd:"" help:"Send a test message to an app's webhook."`
	Remove webhookRemoveCommand `cmd:"" help:"Remove an app's webhook, and discard its queued events."`
}

type webhookSetCommand struct {
	appFlags
	URL        string   `arg:"" optional:"" name:"url" help:"URL of the receiver."`
	URLFile    string   `name:"url-file" help:"File (mode 0600) with the URL, for a URL that contains a token." placeholder:"FILE"`
	Kind       []string `help:"Kinds of events to send, such as joined,left, or 'all'. Default: the webhook's current kinds, or all." placeholder:"KIND"`
	SecretFile string   `help:"File (mode 0600) with the signing secret. Default: the webhook's current secret, or a new one." placeholder:"FILE"`
}

func (c *webhookSetCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if (c.URL == "") == (c.URLFile == "") {
		return usageErrorf("expected one URL; give it as an argument or in --url-file")
	}
	url, urlErr := readOptionalSecret("--url-file", c.URLFile)
	secret, secretErr := readOptionalSecret("--secret-file", c.SecretFile)
	if err := cmp.Or(urlErr, secretErr); err != nil {
		return err
	}

	kinds, err := c.chooseKinds(ctx, client, app)
	if err != nil {
		return err
	}
	hook, err := client.SetWebhook(ctx, app, admin.WebhookRequest{URL: cmp.Or(c.URL, url), Kinds: kinds, Secret: secret})
	if err != nil {
		return err
	}
	defer warnOfWebhookGaps(w, hook)
	return c.print(w, hook, func(t io.Writer) { writeWebhook(t, hook) })
}

// chooseKinds returns the kinds of events to send, or none for all.
func (c *webhookSetCommand) chooseKinds(ctx context.Context, client *admin.Client, app appID) ([]string, error) {
	if len(c.Kind) == 1 && strings.EqualFold(c.Kind[0], "all") {
		return []string{}, nil
	}
	if len(c.Kind) > 0 {
		return c.Kind, nil
	}

	current, err := client.Webhook(ctx, app)
	if failure, ok := errors.AsType[*admin.Failure](err); ok && failure.Status == http.StatusNotFound {
		return nil, nil
	}
	return current.Kinds, err
}

func writeWebhook(t io.Writer, hook admin.Webhook) {
	writeRow(t, "receiver", hook.Origin)
	writeRow(t, "kinds", cmp.Or(strings.Join(hook.Kinds, ","), "all"))
	writeSecretRows(t, "secret", hook.Secret)
}

func warnOfWebhookGaps(w *cli, hook admin.Webhook) {
	for _, node := range hook.Nodes {
		if node.UsageOff {
			writeRow(w.stderr, "warning: node "+node.NodeID+" sends no events, because it runs with --usage off; restart it with --usage on")
		}
	}
	for _, node := range hook.Unresponsive {
		writeRow(w.stderr, "warning: no response from node "+node+"; see 'trunkline members'")
	}
}

type webhookShowCommand struct{ appFlags }

func (c *webhookShowCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	hook, err := client.Webhook(ctx, app)
	if err != nil {
		return err
	}

	defer warnOfWebhookGaps(w, hook)
	return c.print(w, hook, func(t io.Writer) {
		writeWebhook(t, hook)
		writeRow(t)
		writeRow(t, "NODE", "DELIVERED", "QUEUED", "DROPPED", "FAILED REQUESTS", "LAST ERROR")
		for _, n := range hook.Nodes {
			last := "-"
			if n.LastError != "" {
				last = n.LastErrorAt.Format(time.RFC3339) + " " + n.LastError
			}
			writeRow(t, n.NodeID, n.Delivered, n.Queued, n.Dropped, n.Failures, last)
		}
	})
}

type webhookTestCommand struct{ appFlags }

func (c *webhookTestCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	err := client.TestWebhook(ctx, app)
	return c.printResult(w, map[string]bool{"accepted": true}, err, func(t io.Writer) { writeRow(t, "The receiver has accepted the test message.") })
}

type webhookRemoveCommand struct{ appFlags }

func (c *webhookRemoveCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	err := client.RemoveWebhook(ctx, app)
	return c.printResult(w, map[string]string{"removed": app}, err, func(t io.Writer) { writeRow(t, "removed the webhook of", app) })
}
