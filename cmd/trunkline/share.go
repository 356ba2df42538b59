package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/server"
)

type appShareCommand struct {
	appFlags
	For server.Duration `help:"Lifetime of the link, at most 90d." default:"7d" placeholder:"TIME"`
}

type shareLink struct {
	URL string `json:"url"`
	admin.Share
}

func (c *appShareCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	share, err := client.ShareApp(ctx, app, admin.ShareRequest{DurationSeconds: int64(c.For.Duration() / time.Second)})
	if err != nil {
		return err
	}
	link := shareLink{client.ShareURL(share), share}

	if !c.JSON {
		writeRow(w.stderr, fmt.Sprintf("Anyone with this link can read the app until %s. To end it earlier, run 'trunkline apps unshare %s'.",
			share.Expires.Format(time.RFC3339), shortID(app)))
		if client.OnSocket() {
			writeRow(w.stderr, "The node has only an admin socket. The link works while 'trunkline console' runs, or with the host of a node that has an admin port.")
		} else if client.Host() == "localhost" || net.ParseIP(client.Host()).IsLoopback() {
			writeRow(w.stderr, "For other machines, replace the link's host with the admin address of any node.")
		}
	}

	return c.print(w, link, func(t io.Writer) { writeRow(t, link.URL) })
}

type appUnshareCommand struct {
	appFlags
}

func (c *appUnshareCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	result, err := client.UnshareApp(ctx, app)
	return c.printResult(w, result, err, func(t io.Writer) { writeRow(t, fmt.Sprint("ended links: ", result.Ended)) })
}
